/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the boot loader in an EFI system partition, which has FAT12, FAT16 or FAT32. */
#ifndef BOTELLA_IMPORT_READ_ESP_H
#define BOTELLA_IMPORT_READ_ESP_H

#include "import/machine.h"
#include "import/why.h"

#define ESP_PATH_SIZE 144

/* In ascending order of preference. */
enum esp_rank {
    ESP_NONE,
    ESP_PLAIN,    /* GRUB, systemd-boot or ELILO */
    ESP_WINDOWS,  /* a Linux beside it has a menu for both */
    ESP_SHIM,     /* it also boots with Secure Boot */
    ESP_FALLBACK, /* firmware finds it without a boot entry */
};

struct esp_loader {
    enum esp_rank rank;
    uint32_t written;         /* FAT's date and time; of two equal ranks the newer one wins */
    char path[ESP_PATH_SIZE]; /* such as \EFI\debian\shimx64.efi, in printable ASCII */
};

/* Replaces '*best' if the filesystem at 'offset' of 'fd' has a better one. */
void esp_search(int fd, uint64_t offset, struct esp_loader *best);

/* Runs in a jail.  {disks: [path of a raw disk]} -> {rank, path} of their best loader. */
int esp_find_loader(const json_t *args, json_t **ret_result, struct why *why) BOT_CHECK_RESULT;

#endif
