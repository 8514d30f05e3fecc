/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/os.h"

#include "base/scope.h"
#include "import/machine.h"

#include <ctype.h>
#include <string.h>

/* The first match counts.  A prefix is in lower case, without punctuation, and has "win" for
 * "Microsoft Windows".  VMware names a system after its predecessor: windows9 is Windows 10. */
static const struct {
    const char *profile, *vmware, *prefixes;
} systems[] = {
    { "windows-2025", "windows2022srvNext_64Guest",
      "win2022srvnext win2025 winserver2025 win2k25" },
    { "windows-2022", "windows2019srvNext_64Guest",
      "win2019srvnext win2022 winserver2022 win2k22" },
    { "windows-2019", "windows2019srv_64Guest", "win2019 winserver2019 win2k19" },
    { "windows-2016", "windows9Server64Guest", "win9s win2016 winserver2016 win2k16" },
    { "windows-2012", "windows8Server64Guest", "win8s win2012 winserver2012 win2k12" },
    { "windows-2008", "windows7Server64Guest",
      "win7s longhorn winlonghorn winvista win2008 winserver2008 win2k8" },
    { "windows-2003", "winNetStandardGuest", "winnet win2003 winserver2003 win2k3" },
    { "windows-xp", "winXPProGuest", "winxp win2000 winnt win95 win98 winme win31" },
    { "windows-11", "windows11_64Guest", "win11 win12" },
    { "windows-10", "windows9_64Guest", "win10 win9" },
    { "windows-8", "windows8_64Guest", "win8" },
    { "windows-7", "windows7_64Guest", "win7" },
    { "windows", "windows9Server64Guest", "win" },
    { "rhel10", "rhel9_64Guest", "rhel10" },
    { "rhel9", "rhel9_64Guest", "rhel9 centos9" },
    { "rhel8", "rhel8_64Guest", "rhel8 centos8" },
    { "rhel7", "rhel7_64Guest", "rhel7 centos7" },
    { "rhel6", "rhel6_64Guest", "rhel6" },
    { "rhel5", "rhel5_64Guest", "rhel5" },
    { "other", "otherGuest64",
      "other freebsd openbsd netbsd solaris darwin macos dos netware os2 vmkernel" },
    { "linux", "otherLinux64Guest", "" },
};

const char *
os_profile(const char *foreign)
{
    char letters[64] = "", *name = letters;
    for (size_t length = 0; *foreign && length < sizeof letters - 1; foreign++)
        if (isalnum((unsigned char)*foreign))
            letters[length++] = (char)tolower((unsigned char)*foreign);
    if (has_prefix(name, "microsoft"))
        name += strlen("microsoft");
    if (has_prefix(name, "windows"))
        name = memmove(name + strlen("dows"), name, strlen("win"));
    for (size_t i = 0; i < ARRAY_SIZE(systems) && !strstr(name, "linux"); i++) {
        size_t length;
        for (const char *at = systems[i].prefixes; *at; at += length + strspn(at + length, " ")) {
            length = strcspn(at, " ");
            if (!strncmp(name, at, length))
                return systems[i].profile;
        }
    }
    return "linux";
}

const char *
os_vmware_type(const char *profile)
{
    size_t i = 0;
    while (i < ARRAY_SIZE(systems) - 1 && strcmp(systems[i].profile, profile))
        i++;
    return systems[i].vmware;
}
