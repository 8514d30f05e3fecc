/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "import/vsphere/client.h"

#include "base/rpc.h"
#include "base/scope.h"
#include "import/vsphere/estate.h"

#include <string.h>

#define PAGE_OBJECTS "100"
#define TRIES 3
#define TASK_POLL_MAX_MS UINT64_C(2000)
#define REST "/rest/com/vmware/cis"

static const struct {
    const char *type, *properties[20];
} kinds[] = {
    { "Task", { "info" } },
    { "Folder", { "name", "parent" } },
    { "Datacenter", { "name", "parent" } },
    { "Datastore", { "parent", "summary", "info" } },
    { "DistributedVirtualPortgroup", { "name", "key" } },
    { "HostSystem", { "config.autoStart" } },
    { "VirtualMachine",
      { "name", "parent", "datastore", "config", "snapshot", "guest.net",
        "guest.toolsRunningStatus", "runtime.powerState", "runtime.connectionState",
        "runtime.host" } },
};

static json_t *
ref_of(const json_t *object)
{
    return soap_ref(soap_text(object, "@type"), soap_text(object, ""));
}

/* The server hides devices and properties that are newer than the version which is asked for. */
static int
post(struct vsphere *client, const json_t *object, const char *method, json_t *args,
     json_t **ret_value)
{
    const char *version = client->content ? soap_text(client->content, "about/apiVersion") : "5.5";
    json_auto_t *all = json_pack("{s:o}", "_this", ref_of(object)), *unused = NULL;
    char action[64];
    snprintf(action, sizeof action, "SOAPAction: \"urn:vim25/%.*s\"",
             (int)strspn(version, "0123456789."), version);
    json_object_update(all, args);
    CLEANUP_FREE char *body = soap_request(method, all);
    struct http_request request = { "/sdk",
                                    body,
                                    { "Content-Type: text/xml; charset=UTF-8", action } };
    int error = body ? http_run(&client->http, &request, client->why)
                     : WHY(client->why, -ENOMEM, "out of memory");
    if (!error)
        error = soap_reply(request.reply, request.reply_size, ret_value ? ret_value : &unused,
                           client->why);
    free(request.reply);
    return error == -EPROTO ? WHY(client->why, error, "%s: HTTP status %ld: %s", method,
                                  request.status, client->why->text)
                            : error;
}

static int
log_in(struct vsphere *client)
{
    json_auto_t *args = json_pack("{s:s, s:s}", "userName", client->login.user, "password",
                                  client->login.password);
    *client->http.cookie = '\0';
    json_decrefp(&client->session);
    return post(client, soap_get(client->content, "sessionManager"), "Login", args,
                &client->session);
}

/* Whether to repeat what has ended with '*error'. */
static bool
renews(struct vsphere *client, int *error, unsigned *tries)
{
    return *error == SOAP_EXPIRED && ++*tries < TRIES && !(*error = log_in(client));
}

int
vsphere_call(struct vsphere *client, const json_t *object, const char *method, json_t *args,
             json_t **ret_value)
{
    unsigned tries = 0;
    int error;
    do {
        if (json_object_get(args, "sessionId"))
            member_set_text(args, "sessionId", soap_text(client->session, "key"));
        error = post(client, object, method, args, ret_value);
    } while (renews(client, &error, &tries));
    json_decref(args);
    return error;
}

int
vsphere_open(struct vsphere *client, const json_t *args, struct why *why)
{
    json_auto_t *service = soap_ref("ServiceInstance", "ServiceInstance");
    *client = (struct vsphere){ .why = why, .objects = json_object() };
    if (credentials_read(rpc_args_text(args, "credentials"), &client->login, why->text,
                         sizeof why->text))
        return BOT_ECONFIG;
    if (!*client->login.user)
        return WHY(why, -EINVAL, "give --credentials with a user and a password for vSphere");
    int error = http_open(&client->http, json_str(args, "source"), json_str(args, "fingerprint"),
                          client->login.ca_file, why);
    if (!error)
        error = post(client, service, "RetrieveServiceContent", NULL, &client->content);
    return error ? error : log_in(client);
}

void
vsphere_forked(struct vsphere *client, struct why *why)
{
    client->http.curl = curl_easy_init();
    client->http.ignores_cancel = true;
    client->why = why;
}

void
vsphere_close(struct vsphere *client)
{
    struct why ignored;
    client->why = &ignored;
    client->http.is_known = false;
    client->http.ignores_cancel = true;
    if (client->session)
        (void)post(client, soap_get(client->content, "sessionManager"), "Logout", NULL, NULL);
    http_close(&client->http);
    json_decref(client->content);
    json_decref(client->session);
    json_decref(client->objects);
    *client = (struct vsphere){ 0 };
}

/* --- properties ------------------------------------------------------------------------------- */

static int
retrieve(struct vsphere *client, const char *type, json_t *object_spec, json_t *objects)
{
    const json_t *collector = soap_get(client->content, "propertyCollector");
    json_t *paths = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        for (const char *const *name = kinds[i].properties; *name && !strcmp(kinds[i].type, type);
             name++)
            json_array_append_new(paths, json_string(*name));
    json_auto_t *args = json_pack("{s:{s:{s:s, s:o}, s:o}, s:{s:s}}", "specSet", "propSet", "type",
                                  type, "pathSet", paths, "objectSet", object_spec, "options",
                                  "maxObjects", PAGE_OBJECTS);
    for (const char *method = "RetrievePropertiesEx";; method = "ContinueRetrievePropertiesEx") {
        json_auto_t *page = NULL;
        int error = post(client, collector, method, args, &page);
        if (!error)
            error = soap_add_objects(page, objects, client->why);
        if (error || !*soap_text(page, "token"))
            return error;
        json_decref(args);
        args = json_pack("{s:s}", "token", soap_text(page, "token"));
    }
}

/* The view and the tokens of its pages end with the session. */
static int
retrieve_all(struct vsphere *client, const char *type)
{
    json_auto_t *view = NULL, *args = json_pack("{s:o, s:s, s:s}", "container",
                                                ref_of(soap_get(client->content, "rootFolder")),
                                                "type", type, "recursive", "true");
    int error = post(client, soap_get(client->content, "viewManager"), "CreateContainerView", args,
                     &view);
    if (!error)
        error = retrieve(client, type,
                         json_pack("{s:o, s:s, s:{s:s, s:s, s:s, s:s}}", "obj", ref_of(view),
                                   "skip", "true", "selectSet", "@xsi", "TraversalSpec", "type",
                                   "ContainerView", "path", "view", "skip", "false"),
                         client->objects);
    return error ? error : post(client, view, "DestroyView", NULL, NULL);
}

int
vsphere_read_estate(struct vsphere *client)
{
    int error = 0;
    for (size_t i = 1; !error && i < ARRAY_SIZE(kinds); i++) {
        unsigned tries = 0;
        do
            error = retrieve_all(client, kinds[i].type);
        while (renews(client, &error, &tries));
    }
    return error;
}

int
vsphere_refresh(struct vsphere *client, json_t *object)
{
    json_auto_t *found = json_object();
    unsigned tries = 0;
    int error;
    do
        error = retrieve(client, soap_text(object, "@type"),
                         json_pack("{s:o}", "obj", ref_of(object)), found);
    while (renews(client, &error, &tries));
    json_t *now = json_object_get(found, soap_text(object, ""));
    if (error || !now || soap_get(now, "@missing"))
        return error ? error
                     : WHY(client->why, -EREMOTEIO, "%s cannot be read: %s", soap_text(object, ""),
                           soap_text(now, "@missing"));
    json_object_clear(object);
    return json_object_update(object, now) ? -ENOMEM : 0;
}

int
vsphere_task(struct vsphere *client, const json_t *object, const char *method, json_t *args)
{
    json_auto_t *task = NULL;
    int error = vsphere_call(client, object, method, args, &task);
    for (uint64_t ms = 20; !error && !(error = vsphere_refresh(client, task));
         ms = MIN_OF(2 * ms, TASK_POLL_MAX_MS)) {
        if (soap_is(task, "info/state", "success"))
            return 0;
        error = soap_is(task, "info/state", "error")
                    ? soap_fault(soap_get(task, "info/error/fault"),
                                 soap_text(task, "info/error/localizedMessage"), client->why)
                    : http_pause(&client->http, ms, client->why);
    }
    return WHY(client->why, error, "%s: %s", method, client->why->text);
}

/* --- tags, which only the REST API has ---------------------------------------------------------
 */

/* Without a 'session', it logs in.  Returns the reply's "value". */
static int
rest(struct vsphere *client, const json_t *session, const char *path, const char *body,
     json_t **ret_value)
{
    const char *id = soap_text(session, "");
    char header[200];
    snprintf(header, sizeof header, "vmware-api-session-id: %.*s", (int)strcspn(id, "\r\n"), id);
    struct http_request request = { path,
                                    body,
                                    { "Content-Type: application/json",
                                      session ? header : "vmware-use-header-authn: true" },
                                    session ? NULL : &client->login };
    int error = http_run(&client->http, &request, client->why);
    json_auto_t *reply = json_loadb(request.reply, request.reply_size, 0, NULL);
    free(request.reply);
    *ret_value = json_incref(json_object_get(reply, "value"));
    if (!error && (request.status != 200 || !*ret_value))
        return WHY(client->why, -EREMOTEIO, "the tags cannot be read: HTTP status %ld",
                   request.status);
    return error;
}

static int
read_tag(struct vsphere *client, const json_t *session, const char *id)
{
    json_auto_t *escaped = http_escape(id), *tag = NULL, *objects = NULL;
    const json_t *attached;
    char path[600];
    size_t i;
    snprintf(path, sizeof path, REST "/tagging/tag/id:%s", soap_text(escaped, ""));
    int error = rest(client, session, path, NULL, &tag);
    snprintf(path, sizeof path, REST "/tagging/tag-association/id:%s?~action=list-attached-objects",
             soap_text(escaped, ""));
    if (!error)
        error = rest(client, session, path, "{}", &objects);
    json_array_foreach(objects, i, attached) {
        json_t *object = json_object_get(client->objects, json_str(attached, "id"));
        json_object_update_missing_new(object, json_pack("{s:[]}", "@tags"));
        json_array_append_new(soap_get(object, "@tags"), json_string(json_str(tag, "name")));
    }
    return error;
}

int
vsphere_read_tags(struct vsphere *client)
{
    json_auto_t *session = NULL, *ids = NULL;
    if (!soap_is(client->content, "about/apiType", "VirtualCenter"))
        return 0;
    int error = rest(client, NULL, REST "/session", "", &session);
    if (!error)
        error = rest(client, session, REST "/tagging/tag", NULL, &ids);
    for (size_t i = 0; !error && i < json_array_size(ids); i++)
        error = read_tag(client, session, soap_text(json_array_get(ids, i), ""));
    return error;
}

/* --- files ------------------------------------------------------------------------------------ */

/* Basic authentication would open a session for each request, and ESXi allows only a few hundred.
 */
int
vsphere_file(struct vsphere *client, const json_t *datastore, const char *path,
             struct http_request *request)
{
    const char *name = soap_text(datastore, "summary/name");
    json_auto_t *center = estate_datacenter_path(client->objects, datastore);
    json_auto_t *in_center = http_escape(soap_text(center, "")), *in_store = http_escape(name),
                *file = http_escape(path);
    json_auto_t *url = json_sprintf("/folder/%s?dcPath=%s&dsName=%s", soap_text(file, ""),
                                    soap_text(in_center, ""), soap_text(in_store, ""));
    int error = 0;
    request->path = soap_text(url, "");
    for (unsigned tries = 1; !error; tries++) {
        error = http_run(&client->http, request, client->why);
        if (error || tries == TRIES || (request->status != 401 && request->status != 500))
            break;
        error = request->status == 401 ? log_in(client)
                                       : http_pause(&client->http, 1000, client->why);
    }
    free(request->reply);
    request->path = request->reply = NULL;
    if (error || (request->status / 100 == 2 && (!request->is_head || request->length >= 0)))
        return error;
    if (request->status == 401 || request->status == 403)
        return WHY(client->why, BOT_EREFUSED,
                   "the vSphere user lacks the privilege Datastore.FileManagement or "
                   "Datastore.Browse on %s",
                   name);
    return WHY(
        client->why,
        request->status == 404   ? -ENOENT
        : request->status == 500 ? -EBUSY
                                 : -EREMOTEIO,
        "[%s] %s cannot be downloaded: HTTP status %ld%s", name, path, request->status,
        request->status == 500
            ? "; if ESXi has locked it, present its LUN to this host, or use --cutover --cold"
            : "");
}
