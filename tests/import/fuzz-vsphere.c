/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Any reply of vCenter or ESXi, taken as a page of its inventory. */
#include "base/scope.h"
#include "base/text.h"
#include "import/vsphere/lease.h"
#include "import/vsphere/proof.h"
#include "tests/fuzz.h"

#include <assert.h>

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct estate_selection selection = { .folder = "/", .order = "" };
    json_auto_t *page = NULL, *objects = json_object();
    struct estate_list list = { 0 };
    struct why why = { "" };
    if (soap_reply((const char *)data, size, &page, &why) ||
        soap_add_objects(page, objects, &why) || estate_select(objects, &selection, &list, &why))
        assert(why.text[0]);
    for (size_t i = 0; i < list.count; i++) {
        const json_t *machine = list.guests[i].machine;
        json_t *vm = json_object_get(objects, json_str(machine, "id"));
        assert(!*json_str(machine, "import_as") ||
               !text_check_name(json_str(machine, "import_as")));
        json_decref(estate_snapshots(vm, "botella"));
        json_decref(estate_datacenter_path(objects, estate_datastore(objects, vm, 0)));
        json_decref(proof_origin(objects, vm, ""));
        json_decref(proof_content(vm));
        json_decref(proof_basis(vm));
        (void)proof_newest_snapshot(vm, "botella");
        (void)lease_find_url(page, vm, lease_find_disk(vm, "scsi0:0"));
        free(soap_request("ReconfigVM_Task", soap_get(vm, "config")));
    }
    json_decref(estate_network_names(objects));
    estate_list_free(&list);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/import/corpus/vsphere", FUZZ_BUDGET / 20);
}
#endif
