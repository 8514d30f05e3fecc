/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef BOTELLA_BASE_THREAD_H
#define BOTELLA_BASE_THREAD_H

#include <pthread.h>
#include <signal.h>

/* Starts a detached thread that receives no signals.  Returns 0 or a negative errno. */
static inline int
thread_detach(void *(*fn)(void *data), void *data)
{
    sigset_t all, before;
    pthread_t thread;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int error = -pthread_create(&thread, NULL, fn, data);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!error)
        pthread_detach(thread);
    return error;
}

#endif
