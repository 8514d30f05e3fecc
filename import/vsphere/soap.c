/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/soap.h"

#include "base/rpc.h"
#include "base/scope.h"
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
    while (*path) {
        size_t length = strcspn(path, "/");
        node = json_object_getn(node, path, length);
        path += length;
        if (*path == '/')
            path++;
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

    if (json_is_array(found))
        return json_array_get(found, index);

    /* An element that occurs once is not an array. */
    return index == 0 ? found : NULL;
}

/* --- requests --------------------------------------------------------------------------------- */

/* Writes 'text' with XML's escapes.  If it is empty, 'before' and 'after' are left out too. */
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

    if (json_is_array(node)) {
        json_array_foreach(node, i, child)
            write_element(to, name, child);
        return;
    }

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

    if (json_object_update(call, args))
        return NULL;
    FILE *to = open_memstream(&text, &size);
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

/* The second child of the same name turns the member into an array.  Takes over 'value'. */
static void
add_child(json_t *node, const char *name, json_t *value)
{
    json_t *earlier = json_object_get(node, name);

    if (!earlier)
        json_object_set_new(node, name, value);
    else if (json_is_array(earlier))
        json_array_append_new(earlier, value);
    else
        json_object_set_new(node, name, json_pack("[O, o]", earlier, value));
}

static json_t *
read_element(xmlNode *element)
{
    json_auto_t *node = json_object();

    for (xmlAttr *attribute = element->properties; attribute; attribute = attribute->next) {
        const xmlNode *value = attribute->children;
        if (!strcmp((const char *)attribute->name, "type") && value && value->content)
            member_set_text(node, attribute->ns ? "@xsi" : "@type", (const char *)value->content);
    }
    for (xmlNode *child = xml_child(element, NULL); child; child = xml_next(child, NULL))
        add_child(node, xml_name(child), read_element(child));

    if (!json_object_size(node))
        return rpc_json_text(xml_text(element));
    member_set_text(node, "#", xml_text(element));
    return json_incref(node);
}

static const char *
missing_privilege(const json_t *fault)
{
    const char *name = soap_text(fault, "privilegeId");
    return *name ? name : soap_text(fault, "missingPrivileges/privilegeIds");
}

int
soap_fault(const json_t *fault, const char *message, struct why *why)
{
    const char *type = soap_text(fault, "@xsi");

    if (!strcmp(type, "NotAuthenticated"))
        return WHY(why, SOAP_EXPIRED, "the vSphere session has expired");
    if (!strcmp(type, "InvalidLogin"))
        return WHY(why, BOT_EREFUSED, "vSphere has refused the user name or password");
    if (!strcmp(type, "NoPermission"))
        return WHY(why, BOT_EREFUSED, "the vSphere user lacks the privilege %s",
                   missing_privilege(fault));
    if (!strcmp(type, "RestrictedVersion"))
        return WHY(why, BOT_EREFUSED, SOAP_FREE_LICENSE);

    static const struct {
        const char *type;
        int error;
    } others[] = {
        { "ManagedObjectNotFound", -ESTALE },
        { "TaskInProgress", SOAP_BUSY },
        { "VAppTaskInProgress", SOAP_BUSY },
        { "ConcurrentAccess", SOAP_BUSY },
        { "FileLocked", SOAP_BUSY },
        { "MethodNotFound", SOAP_UNKNOWN_METHOD },
        { "NotImplemented", SOAP_UNKNOWN_METHOD },
        { "NotSupported", SOAP_UNKNOWN_METHOD },
        { "NotEnoughLicenses", BOT_EREFUSED },
    };
    int error = -EREMOTEIO;
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        if (!strcmp(type, others[i].type))
            error = others[i].error;
    return WHY(why, error, "vSphere reports %.64s%s%.500s", *type ? type : "an error",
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
    if (is_fault) {
        /* The name of the one child of "detail" varies with the fault. */
        const json_t *fault = json_object_iter_value(json_object_iter(soap_get(reply, "detail")));
        return soap_fault(fault, soap_text(reply, "faultstring"), why);
    }

    *ret_value = json_incref(soap_get(reply, "returnval"));
    return 0;
}

/* Without a session the call succeeds, and each property has the fault. */
int
soap_add_objects(const json_t *page, json_t *objects, struct why *why)
{
    const json_t *content, *item;

    soap_foreach(page, "objects", i, content) {
        json_auto_t *object = soap_ref(soap_text(content, "obj/@type"), soap_text(content, "obj"));

        soap_foreach(content, "propSet", n, item)
            json_object_set(object, soap_text(item, "name"), soap_get(item, "val"));
        soap_foreach(content, "missingSet", n, item) {
            if (soap_fault(soap_get(item, "fault/fault"), "", why) == SOAP_EXPIRED)
                return SOAP_EXPIRED;
            member_set_text(object, "@missing", why->text);
        }

        json_object_set(objects, soap_text(content, "obj"), object);
    }
    return 0;
}
