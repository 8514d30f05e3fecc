/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * botella-web has no rights to call botellad on its own, so it describes the certificate that it
 * serves in /run/botella-web/certificate.json:
 *
 *      { expires_s, alarm_s: from when on that is an alarm, reload_failed }
 *
 * The file is missing or empty while the service is stopped.
 */
#ifndef BOTELLA_API_WEB_STATUS_H
#define BOTELLA_API_WEB_STATUS_H

#define WEB_STATUS_SUFFIX "-web" /* appended to botellad's run directory */
#define WEB_STATUS_NAME "certificate.json"
#define WEB_STATUS_BYTES 128

#endif
