/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Any OVF descriptor or libvirt domain. */
#include "import/read/xml.h"
#include "tests/fuzz.h"
#include "tests/import/fuzz-plan.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct why why = { "" };
    json_auto_t *source = NULL;
    size_t i;
    json_t *machine;
    if (xml_read((const char *)data, size, &source, &why))
        assert(why.text[0]);
    json_array_foreach(json_object_get(source, "guests"), i, machine)
        fuzz_plan(machine);
    return 0;
}

#ifndef FUZZER
int
main(int argc, char **argv)
{
    return fuzz_main(argc, argv, "tests/import/corpus/xml", FUZZ_BUDGET / 20);
}
#endif
