# SPDX-License-Identifier: GPL-2.0-or-later
# Manual pages are POD files docs/man/NAME.SECTION.pod; a warning of podchecker is an error.  Add yours to MAN_PODS.
MAN_PODS = \
	docs/man/botella-json.7.pod \
	docs/man/botella.8.pod \
	docs/man/botella.conf.5.pod \
	docs/man/botellad.8.pod \
	docs/man/fsck.botella.8.pod \
	docs/man/guest.conf.5.pod \
	docs/man/mkfs.botella.8.pod \
	docs/man/mount.botella.8.pod
EXTRA_DIST += $(MAN_PODS) docs/design.md docs/reference/faults.md docs/models/README \
	docs/models/family.pml docs/models/handover.pml docs/models/heir.pml docs/models/outage.pml \
	docs/models/intent.pml docs/models/recovery.pml docs/models/reserve6.pml
EXTRA_DIST += docs/reference/maximums.md docs/reference/bench.md docs/internals/fuzzing.md
# What the manuals send people to has to be on the host, as the network may be what is broken.
dist_doc_DATA = NEWS
manual_sources = README.md CONTRIBUTING.md SECURITY.md $(patsubst $(srcdir)/%,%,$(wildcard \
	$(addprefix $(srcdir)/docs/,*.md */*.md *.png diagrams/*.svg examples/*)))
nobase_dist_doc_DATA = $(manual_sources)

man_pages = $(MAN_PODS:.pod=)
nodist_man_MANS = $(man_pages)
CLEANFILES += $(man_pages)

pod_to_man = \
	complaints=$$($(PODCHECKER) -warnings -warnings $< 2>&1); \
	case $$complaints in *WARNING*|*ERROR*) echo "$$complaints" >&2; exit 1;; esac; \
	$(POD2MAN) --errors=die --utf8 --release='botella $(PACKAGE_VERSION)' --center='Botella' \
		--section=$(subst .,,$(suffix $@)) --name=$$(echo $(basename $(notdir $@)) | tr a-z A-Z) $< $@.tmp && mv $@.tmp $@

docs/man/%: docs/man/%.pod
	@$(MKDIR_P) docs/man
	$(AM_V_GEN)$(pod_to_man)

# The synopses in botella(8) come from the verb table.
verb_pods = docs/man/verbs/devices.pod docs/man/verbs/monitor.pod docs/man/verbs/templates.pod \
	docs/man/verbs/import.pod docs/man/verbs/backup.pod docs/man/verbs/jobs.pod \
	docs/man/verbs/sites.pod docs/man/verbs/targets.pod docs/man/verbs/logins.pod \
	docs/man/verbs/volumes.pod \
	docs/man/verbs/balance.pod docs/man/verbs/drills.pod \
	docs/man/verbs/interfaces.pod \
	docs/man/verbs/plan.pod docs/man/verbs/migration.pod docs/man/verbs/zones.pod \
	docs/man/verbs/alarms.pod docs/man/verbs/operations.pod docs/man/verbs/access.pod \
	docs/man/verbs/history.pod docs/man/verbs/files.pod
EXTRA_DIST += docs/man/synopses.pl $(verb_pods)
CLEANFILES += docs/man/botella.8.full
docs/man/botella.8.full: docs/man/botella.8.pod $(verb_pods) docs/man/synopses.pl cli/botella$(EXEEXT)
	@$(MKDIR_P) docs/man
	$(AM_V_GEN)perl $(srcdir)/docs/man/synopses.pl cli/botella$(EXEEXT) $< >$@.tmp && mv $@.tmp $@
docs/man/botella.8: docs/man/botella.8.full
	$(AM_V_GEN)$(pod_to_man)

# So do the results in botella-json(7).
CLEANFILES += docs/man/botella-json.7.full docs/man/results.pod
docs/man/botella-json.7.full: docs/man/botella-json.7.pod api/describe/describe$(EXEEXT)
	@$(MKDIR_P) docs/man
	$(AM_V_GEN)api/describe/describe manual >docs/man/results.pod && \
		sed -e '/^=for include/{r docs/man/results.pod' -e 'd;}' $< >$@.tmp && mv $@.tmp $@
docs/man/botella-json.7: docs/man/botella-json.7.full
	$(AM_V_GEN)$(pod_to_man)

# The HTML manual.  The console's package has it, as botella-web serves it.
manual_tools = $(addprefix docs/manual/,build.py mkdocs.yml manual.css manual.js)
diagrams = $(addprefix docs/diagrams/,cabling failover sites snapshots zones)
EXTRA_DIST += $(manual_tools) $(diagrams:=.dot) docs/packages
docs/html/index.html: $(manual_tools) $(manual_sources) NEWS $(man_pages) web/botella-web$(EXEEXT)
	$(AM_V_GEN)$(srcdir)/docs/manual/build.py $(srcdir) .
manual: docs/html/index.html
clean-manual:
	rm -rf docs/html
clean-local: clean-manual
# The drawings are checked in, so that the Markdown pages show them too.  This needs Graphviz.
diagrams:
	for name in $(addprefix $(srcdir)/,$(diagrams)); do dot -Tsvg $$name.dot -o $$name.svg || exit; done
.PHONY: manual clean-manual diagrams
