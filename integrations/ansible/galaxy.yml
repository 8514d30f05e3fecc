# SPDX-License-Identifier: GPL-2.0-or-later
namespace: botella
name: cluster
version: 0.6.0
description: Manage the guests, hosts, networks, grants and backup jobs of a Botella cluster
readme: README.md
authors: [Botella developers]
license: [GPL-2.0-or-later]
tags: [infrastructure, virtualization]
build_ignore: [local.mk, mypy.ini, packages]
