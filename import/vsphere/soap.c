/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/soap.h"

#include "base/rpc.h"
#include "import/read/xml.h"

#include <stdio.h>
#include <string.h>

json_t *
soap_ref(const char *type, const char *id)
{
    return json_pack("{s:s, s:s}", "@type", type, "#", id);
}

json_t *
soap_get(const json_t *node, const char *path)
{
    for (size_t length; *path; path += length + (path[length] == '/')) {
        length = strcspn(path, "/");
        node = json_object_getn(node, path, length);
    }
    return (json_t *)node;
}

const char *
soap_text(const json_t *node, const char *path)
{
    node = soap_get(node, path);
    return json_is_string(node) ? json_string_value(node) : json_str(node, "#");
}

uint64_t
soap_number(const json_t *node, const char *path)
{
    uint64_t number;
    return parse_decimal(soap_text(node, path), &number) ? number : 0;
}

bool
soap_is(const json_t *node, const char *path, const char *text)
{
    return !strcmp(soap_text(node, path), text);
}

json_t *
soap_item(const json_t *node, const char *path, size_t index)
{
    json_t *found = soap_get(node, path);
    return json_is_array(found) ? json_array_get(found, index) : index ? NULL : found;
}

/* --- requests --------------------------------------------------------------------------------- */

static void
write_text(FILE *to, const char *before, const char *text, const char *after)
{
    if (!*text)
        return;
    fputs(before, to);
    for (; *text; text++)
        fprintf(to, strchr("<>&\"\r", *text) ? "&#%d;" : "%c", *text);
    fputs(after, to);
}

static void
write_element(FILE *to, const char *name, json_t *node)
{
    const char *key;
    json_t *child;
    size_t i;
    json_array_foreach(node, i, child)
        write_element(to, name, child);
    if (json_is_array(node))
        return;
    fprintf(to, "<%s", name);
    write_text(to, " xmlns=\"", json_str(node, "@xmlns"), "\"");
    write_text(to, " xsi:type=\"", json_str(node, "@xsi"), "\"");
    write_text(to, " type=\"", json_str(node, "@type"), "\"");
    fputc('>', to);
    write_text(to, "", soap_text(node, ""), "");
    json_object_foreach(node, key, child)
        if (!strchr("@#", *key))
            write_element(to, key, child);
    fprintf(to, "</%s>", name);
}

char *
soap_request(const char *method, json_t *args)
{
    json_auto_t *call = json_pack("{s:s}", "@xmlns", "urn:vim25");
    char *text = NULL;
    size_t size;
    FILE *to = json_object_update(call, args) ? NULL : open_memstream(&text, &size);
    if (!to)
        return NULL;
    fputs("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
          "<soapenv:Envelope xmlns:soapenv=\"http://schemas.xmlsoap.org/soap/envelope/\" "
          "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\"><soapenv:Body>",
          to);
    write_element(to, method, call);
    fputs("</soapenv:Body></soapenv:Envelope>", to);
    return fclose(to) ? NULL : text;
}

/* --- replies ---------------------------------------------------------------------------------- */

static json_t *
read_element(xmlNode *element)
{
    json_auto_t *node = json_object();
    for (xmlAttr *attribute = element->properties; attribute; attribute = attribute->next)
        if (!strcmp((const char *)attribute->name, "type") && attribute->children &&
            attribute->children->content)
            member_set_text(node, attribute->ns ? "@xsi" : "@type",
                            (const char *)attribute->children->content);
    for (xmlNode *child = xml_child(element, NULL); child; child = xml_next(child, NULL)) {
        json_t *value = read_element(child), *earlier = json_object_get(node, xml_name(child));
        if (json_is_array(earlier))
            json_array_append_new(earlier, value);
        else
            json_object_set_new(node, xml_name(child),
                                earlier ? json_pack("[O, o]", earlier, value) : value);
    }
    if (!json_object_size(node))
        return rpc_json_text(xml_text(element));
    member_set_text(node, "#", xml_text(element));
    return json_incref(node);
}

int
soap_fault(const json_t *fault, const char *message, struct why *why)
{
    if (soap_is(fault, "@xsi", "NotAuthenticated"))
        return WHY(why, SOAP_EXPIRED, "the vSphere session has expired");
    if (soap_is(fault, "@xsi", "InvalidLogin"))
        return WHY(why, BOT_EREFUSED, "vSphere has refused the user name or password");
    if (soap_is(fault, "@xsi", "NoPermission"))
        return WHY(why, BOT_EREFUSED, "the vSphere user lacks the privilege %s",
                   soap_text(fault, *soap_text(fault, "privilegeId")
                                        ? "privilegeId"
                                        : "missingPrivileges/privilegeIds"));
    if (soap_is(fault, "@xsi", "RestrictedVersion"))
        return WHY(why, BOT_EREFUSED,
                   "the license of this ESXi host allows no changes: shut the guest down there, "
                   "and import it without --warm or --cutover");
    return WHY(why, soap_is(fault, "@xsi", "ManagedObjectNotFound") ? -ESTALE : -EREMOTEIO,
               "vSphere reports %.64s%s%.500s",
               *soap_text(fault, "@xsi") ? soap_text(fault, "@xsi") : "an error",
               *message ? ": " : "", message);
}

int
soap_reply(const char *data, size_t size, json_t **ret_value, struct why *why)
{
    xmlDoc *document = NULL;
    if (size > XML_BYTES_MAX || xml_parse(data, size, &document, why))
        return WHY(why, -EPROTO, "the server's reply is not valid XML: is it vCenter or ESXi?");
    xmlNode *element = xml_child(xml_child(xmlDocGetRootElement(document), "Body"), NULL);
    json_auto_t *reply = element ? read_element(element) : NULL;
    bool is_fault = xml_is(element, "Fault");
    xmlFreeDoc(document);
    if (!reply)
        return WHY(why, -EPROTO, "the server's reply is not SOAP: is it vCenter or ESXi?");
    if (is_fault)
        return soap_fault(json_object_iter_value(json_object_iter(soap_get(reply, "detail"))),
                          soap_text(reply, "faultstring"), why);
    *ret_value = json_incref(soap_get(reply, "returnval"));
    return 0;
}

/* Without a session the call succeeds, and each property has the fault. */
int
soap_add_objects(const json_t *page, json_t *objects, struct why *why)
{
    const json_t *content, *item;
    for (size_t i = 0; (content = soap_item(page, "objects", i)); i++) {
        json_auto_t *object = soap_ref(soap_text(content, "obj/@type"), soap_text(content, "obj"));
        for (size_t n = 0; (item = soap_item(content, "propSet", n)); n++)
            json_object_set(object, soap_text(item, "name"), soap_get(item, "val"));
        for (size_t n = 0; (item = soap_item(content, "missingSet", n)); n++) {
            if (soap_fault(soap_get(item, "fault/fault"), "", why) == SOAP_EXPIRED)
                return SOAP_EXPIRED;
            member_set_text(object, "@missing", why->text);
        }
        json_object_set(objects, soap_text(content, "obj"), object);
    }
    return 0;
}
