# SPDX-License-Identifier: GPL-2.0-or-later
console_files = $(addprefix web/console/,build.sh bundle.js eslint.config.js package.json \
	package-lock.json tsconfig.json .npmrc public/index.html public/icon.svg) \
	$(patsubst $(srcdir)/%,%,$(wildcard $(srcdir)/web/console/src/*.* $(srcdir)/web/console/src/*/*))
EXTRA_DIST += web/console/packages $(console_files) bench/console.sh docs/internals/console.md \
	docs/console.png
AM_DISTCHECK_CONFIGURE_FLAGS = --disable-console

console_work = web/console/work
console_types = api/describe/describe$(EXEEXT)
console_installed = $(DESTDIR)$(pkgdatadir)/console

$(console_work)/dist/index.html: api/notices.def api/notices.pl $(console_types) $(console_files)
	$(AM_V_GEN)$(srcdir)/web/console/build.sh build $(srcdir) $(console_work) $(console_types)
console: $(console_work)/dist/index.html
# In a folder of its own, as CI lints while the tests use the other.
lint-console: $(console_types)
	@$(srcdir)/web/console/build.sh lint $(srcdir) $(console_work)-lint $(console_types)

# build.sh has already said why if there is nothing to install.
install-console: console manual
	if test -d $(console_work)/dist; then \
		rm -rf '$(console_installed)' && $(MKDIR_P) '$(console_installed)/assets' && \
		$(INSTALL_DATA) $(console_work)/dist/assets/* '$(console_installed)/assets' && \
		$(INSTALL_DATA) $(console_work)/dist/*.* '$(console_installed)'; \
	fi
	if test -d docs/html; then \
		$(MKDIR_P) '$(console_installed)' && cp -RT docs/html '$(console_installed)/manual' && \
		chmod -R u=rwX,go=rX '$(console_installed)/manual'; \
	fi
uninstall-console:
	rm -rf '$(console_installed)'
clean-console:
	rm -rf $(console_work) $(console_work)-lint
.PHONY: console lint-console install-console uninstall-console clean-console

if CONSOLE
all-local: $(if $(BOTELLA_WITHOUT_CONSOLE),,console manual)
install-data-local: install-console
endif
uninstall-local: uninstall-console
clean-local: clean-console
