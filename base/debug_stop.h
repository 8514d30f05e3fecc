/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A debugging aid: a daemon stands still at a place that was named before.  Whoever may write to its run folder (root) writes
 * the place's name into RUNDIR/debug-stop; when a daemon comes there, it removes the file and stops itself with SIGSTOP, before it
 * does anything of what is to be done there.  SIGCONT lets it go on.  So a test, or somebody who looks for a fault, can kill
 * this host, or another one, exactly there.
 *
 *      botellad        source.STATE, dest.STATE of a migration       migrate/source_step.h, migrate/dest_step.h
 *                      memory.STEP of saving and loading memory      hypervisor/files/guest_memory.h
 *      mount.botella   host.EVENT of another host's slot             lock/lockspace.h; "host.replayed": its recoverer
 */
#ifndef BOTELLA_BASE_DEBUG_STOP_H
#define BOTELLA_BASE_DEBUG_STOP_H

/* This process has come to 'place'.  Stands still if that is the one named in 'run_dir'.  From any thread. */
void debug_stop_here(const char *run_dir, const char *place);

#endif
