# SPDX-License-Identifier: GPL-2.0-or-later
# The Ansible collection.  ansible-galaxy installs it from this folder.
EXTRA_DIST += $(addprefix integrations/ansible/,README.md galaxy.yml meta mypy.ini packages \
	plugins tests)
