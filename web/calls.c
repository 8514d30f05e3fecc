/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The calls of the verb table, the resources, and the session cookie. */
#include "web/handlers.h"

#include "base/log.h"

#include <errno.h>
#include <string.h>

#define COOKIE_ATTRIBUTES "; Path=/; Secure; HttpOnly; SameSite=Strict"
#define JSON_TYPE "application/json"

static bool
is_login(const struct client *client)
{
    return client->now.route.verb->flags & API_NO_LOGIN;
}

/* The token goes into the cookie only, where scripts of the page cannot read it. */
static void
respond_with_cookie(struct client *client, json_t *session)
{
    const char *token = rpc_args_text(session, "token");
    char header[REQUEST_TOKEN_SIZE + 128];
    if (!token || !request_is_token(token)) {
        client_fail(client, 0, BOT_EPROTO, "botellad has answered without a valid token");
        return;
    }
    snprintf(header, sizeof header, "Set-Cookie: " REQUEST_COOKIE "=%s" COOKIE_ATTRIBUTES "\r\n",
             token);
    json_object_del(session, "token");
    client_respond_json(client, 200, header, session);
}

static void
respond_for_resource(struct client *client, const json_t *result)
{
    const char *task = client->now.status == 202 ? rpc_args_text(result, "task") : NULL;
    char header[REQUEST_TOKEN_SIZE + 64] = "";
    if (task && request_is_token(task))
        snprintf(header, sizeof header, "Location: " REQUEST_API "tasks/%s\r\n", task);
    client_respond_json(client, client->now.status, header, result);
}

static void
on_answer(void *data, const struct rpc_answer *answer)
{
    struct client *client = data;
    bool of_session = client->now.route.kind == ROUTE_SESSION;
    bool unavailable = is_login(client) &&
                       (answer->error == -EHOSTUNREACH || answer->error == -EBUSY);
    if (answer->error == BOT_EAUTH && is_login(client))
        log_note("failed login from %s", client->address);
    if (answer->error)
        client_fail(client, unavailable ? 503 : 0, answer->error, "%s", answer->message);
    else if ((of_session && is_login(client)) || client->now.route.verb->flags & API_SETS_COOKIE)
        respond_with_cookie(client, answer->result);
    else if (of_session && client->now.method == LWSHUMETH_DELETE)
        client_respond_json(client, 200,
                            "Set-Cookie: " REQUEST_COOKIE "=; Max-Age=0" COOKIE_ATTRIBUTES "\r\n",
                            answer->result);
    else if (client->now.resource)
        respond_for_resource(client, answer->result);
    else
        client_respond_json(client, 200, NULL, answer->result);
}

/* The link is opened only now, so that a slow sender holds none. */
static void
call(struct client *client, json_t *args)
{
    static const struct handler waiting = { 0 };
    struct exchange *now = &client->now;
    char why[200];
    if (now->resource && resource_bind(now->resource, now->route.name, args, why, sizeof why)) {
        client_fail(client, 0, -EINVAL, "%s", why);
        json_decref(args);
        return;
    }
    if (now->resource)
        now->status = resource_status(now->resource, args);
    if (is_login(client)) {
        client->now.token[0] = '\0';
        if (api_verb_param(now->route.verb, "source"))
            json_object_set_new(args, "source", json_string(client->address));
    }
    if (client_begin(client, &waiting, 0, (struct link_config){ 0 }))
        link_call(client->now.link, client->now.route.verb->call, args, 0, on_answer);
    else
        json_decref(args);
}

static void
on_body(struct client *client)
{
    struct exchange *now = &client->now;
    json_t *args = NULL;
    char why[200];
    int error = request_parse_body(now->route.verb, now->in.data, now->in.end, &args, why,
                                   sizeof why);
    rpc_buffer_free(&now->in);
    if (error)
        client_fail(client, 0, error, "%s", why);
    else
        call(client, args);
}

static void
begin_post(struct client *client)
{
    static const struct handler receiving = { .received = on_body };
    char type[128];
    (void)client_header(client, WSI_TOKEN_HTTP_CONTENT_TYPE, type, sizeof type);
    type[strcspn(type, "; ")] = '\0';
    /* An HTML form cannot send this type. */
    if ((*type || client->now.length) && strcasecmp(type, JSON_TYPE) != 0) {
        client_fail(client, 415, -EINVAL, "send the arguments with Content-Type: " JSON_TYPE);
    } else if (lws_hdr_total_length(client->wsi, WSI_TOKEN_HTTP_URI_ARGS)) {
        client_fail(client, 0, -EINVAL, "this method takes its arguments in the body, not the URL");
    } else {
        client->now.handler = &receiving;
        if (lws_hdr_total_length(client->wsi, WSI_TOKEN_HTTP_EXPECT))
            http_continue(client);
    }
}

void
handle_call(struct client *client)
{
    const struct api_verb *verb = client->now.route.verb;
    if (client->now.method == LWSHUMETH_POST) {
        begin_post(client);
    } else if (client->now.method == LWSHUMETH_GET && request_allows_get(verb)) {
        json_t *args = client_query(client, verb);
        if (args)
            call(client, args);
    } else {
        client_fail_method(client, request_allows_get(verb) ? "GET, POST" : "POST");
    }
}

static const char *
name_of_method(int method)
{
    switch (method) {
    case LWSHUMETH_GET:
        return "GET";
    case LWSHUMETH_POST:
        return "POST";
    case LWSHUMETH_PUT:
        return "PUT";
    case LWSHUMETH_PATCH:
        return "PATCH";
    case LWSHUMETH_DELETE:
        return "DELETE";
    default:
        return "";
    }
}

void
handle_resource(struct client *client)
{
    struct exchange *now = &client->now;
    char methods[RESOURCE_METHODS_SIZE];
    now->resource = resource_find(name_of_method(now->method), now->route.name);
    if (!now->resource) {
        client_fail_method(client, resource_methods(now->route.name, methods));
        return;
    }
    now->route.verb = api_verb_by_call(now->resource->call);
    if (resource_has_body(now->resource)) {
        begin_post(client);
        return;
    }
    json_t *args = client_query(client, now->route.verb);
    if (args)
        call(client, args);
}

void
handle_session(struct client *client)
{
    int method = client->now.method;
    client->now.route.verb = api_verb_by_call(method == LWSHUMETH_POST     ? "session.login"
                                              : method == LWSHUMETH_DELETE ? "session.logout"
                                                                           : "session.show");
    if (method == LWSHUMETH_POST)
        begin_post(client);
    else if (method == LWSHUMETH_GET || method == LWSHUMETH_DELETE)
        call(client, json_object());
    else
        client_fail_method(client, "GET, POST, DELETE");
}
