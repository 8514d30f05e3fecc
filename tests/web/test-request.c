/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What botella-web decides without I/O: routes, headers, arguments, settings and its documents. */
#include "api/bytes.h"
#include "api/shapes.h"
#include "base/scope.h"
#include "web/config.h"
#include "web/openapi.h"
#include "web/prometheus.h"
#include "web/request.h"
#include "web/resources.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void
routes(void **state)
{
    static const struct {
        const char *path;
        enum route_kind kind;
        const char *name;
    } cases[] = {
        { "/", ROUTE_FILE, "index.html" },
        { "/assets/a-1.js", ROUTE_FILE, "assets/a-1.js" },
        { "/a/../../key", ROUTE_NONE },
        { "//etc/passwd", ROUTE_NONE },
        { "/a\r\nb", ROUTE_NONE },
        { "/api/v1/guest.list", ROUTE_NONE },
        { "/api/v1/rpc/events", ROUTE_NONE },
        { "/api/v1/", ROUTE_NONE },
        { "/api/v1/download", ROUTE_DOWNLOAD },
        { "/api/v1/isos/", ROUTE_NONE },
        { "/api/v1/isos/a.iso", ROUTE_UPLOAD, "a.iso" },
        { "/api/v1/guests/web/screen", ROUTE_SCREEN, "web" },
        { "/api/v1/guests/web/serial", ROUTE_SERIAL, "web" },
        { "/api/v1/guests/web", ROUTE_RESOURCE, "guests/web" },
        { "/api/v1/guests/", ROUTE_NONE },
        { "/api/v1/guests//start", ROUTE_NONE },
        { "/api/v1/guests/web/start/", ROUTE_NONE },
        { "/api/v1/guests/web/frob", ROUTE_NONE },
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct route route = request_route(cases[i].path);
        assert_int_equal(route.kind, cases[i].kind);
        assert_string_equal(route.name, cases[i].name ? cases[i].name : route.name);
    }
}

static void
tokens(void **state)
{
    static const char *const cases[][3] = {
        { "Bearer abc", REQUEST_COOKIE "=def", "abc" },
        { "bearer  abc", "", "abc" },
        { "Basic abc", REQUEST_COOKIE "=def", "" },
        { "", "a=b; " REQUEST_COOKIE "=def; c=d", "def" },
        { "", "x" REQUEST_COOKIE "=def; y=" REQUEST_COOKIE "=def", "" },
        { "Bearer a\r\nb", "", "" },
    };
    char token[REQUEST_TOKEN_SIZE];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        request_token(cases[i][0], cases[i][1], token);
        assert_string_equal(token, cases[i][2]);
    }
}

static void
arguments(void **state)
{
    const struct api_verb *verb = api_verb_by_call("guest.list");
    const char *const good[] = { "limit=7", "refresh", "volume=a=b" };
    const char *const bad[] = { "limit=8", "offset=1x", "offset=", "templates=1", "auth=x", "" };
    json_t *args = json_object(), *body = NULL;
    static char nested[100000];
    char why[200];
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(good); i++)
        assert_int_equal(request_add_parameter(verb, good[i], args, why, sizeof why), 0);
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_int_equal(request_add_parameter(verb, bad[i], args, why, sizeof why), -EINVAL);
    CLEANUP_FREE char *text = json_dumps(args, JSON_COMPACT);
    assert_string_equal(text, "{\"limit\":7,\"refresh\":true,\"volume\":\"a=b\"}");
    json_decref(args);
    memset(nested, '[', sizeof nested);
    assert_int_equal(request_parse_body(verb, nested, sizeof nested, &body, why, sizeof why),
                     -EINVAL);
    assert_non_null(strstr(why, "too many values"));
}

static void
every_call_is_served_and_documented(void **state)
{
    json_t *document = openapi_document();
    const struct api_verb *verb;
    char path[REQUEST_NAME_SIZE];
    (void)state;
    for (size_t i = 0; (verb = api_verb_at(i)); i++) {
        json_t *properties, *get = NULL;
        if (!verb->call)
            continue;
        assert_ptr_equal(request_route(request_path_of(verb, path)).verb, verb);
        assert_int_equal(json_unpack(document, "{s:{s:{s?o, s:{s:{s:{s:{s:{s:o}}}}}}}}", "paths",
                                     path, "get", &get, "post", "requestBody", "content",
                                     "application/json", "schema", "properties", &properties),
                         0);
        assert_int_equal(get != NULL, request_allows_get(verb));
        assert_false(get && verb->flags & API_MUTATES);
        for (const struct api_param *param = verb->params; param->key; param++)
            assert_int_equal(!json_object_get(properties, param->key),
                             !!(param->flags & API_CLIENT));
    }
    json_decref(document);
}

static void
resources_agree_with_their_calls(void **state)
{
    json_auto_t *ids = json_object();
    const struct resource *resource;
    char why[200];
    (void)state;
    for (size_t i = 0; (resource = resource_at(i)); i++) {
        const struct api_verb *verb = api_verb_by_call(resource->call);
        json_auto_t *args = json_object();
        const char *key;
        json_t *value;
        assert_non_null(verb);
        assert_ptr_equal(resource_find(resource->method, resource->path), resource);
        assert_int_equal(strcmp(resource->method, "GET") == 0, request_allows_get(verb));
        assert_true(strncmp(resource->id, "list", 4) != 0 || verb->list);
        assert_null(json_object_get(ids, resource->id));
        json_object_set_new(ids, resource->id, json_true());
        assert_int_equal(resource_bind(resource, resource->path, args, why, sizeof why), 0);
        json_object_foreach(args, key, value) {
            const struct api_param *param = api_verb_param(verb, key);
            if (!param || param->type != API_TEXT || param->flags & (API_CLIENT | API_PRIVATE))
                fail_msg("%s has no parameter %s for a path", verb->call, key);
        }
    }
}

static void
a_path_gives_arguments(void **state)
{
    const char *path = "guests/web/snapshots/s.1";
    const struct resource *resource = resource_find("DELETE", path);
    json_auto_t *args = json_object();
    json_auto_t *expected = json_pack("{s:s, s:s}", "guest", "web", "snapshot", "s.1");
    char why[200], methods[RESOURCE_METHODS_SIZE];
    (void)state;
    assert_int_equal(resource_bind(resource, path, args, why, sizeof why), 0);
    assert_true(json_equal(args, expected));
    assert_int_equal(resource_bind(resource, path, args, why, sizeof why), -EINVAL);
    json_object_clear(args);
    assert_int_equal(resource_bind(resource, "guests/\xff/snapshots/s", args, why, sizeof why),
                     -EINVAL);
    assert_null(resource_find("PUT", path));
    assert_string_equal(resource_methods("guests/web", methods), "GET, PATCH, DELETE");
}

static json_t *
resolve(json_t *document, json_t *schema)
{
    const char *reference = json_string_value(json_object_get(schema, "$ref"));
    json_t *schemas = json_object_get(json_object_get(document, "components"), "schemas");
    return reference ? json_object_get(schemas, strrchr(reference, '/') + 1) : schema;
}

static void
check_results(json_t *document, const char *path, json_t *responses)
{
    const char *status;
    json_t *response;
    json_object_foreach(responses, status, response) {
        json_t *media = json_object_get(json_object_get(response, "content"), "application/json");
        json_t *schema = resolve(document, json_object_get(media, "schema"));
        if (json_object_get(schema, "items"))
            schema = resolve(document, json_object_get(schema, "items"));
        const struct api_verb *verb = request_route(path).verb;
        bool is_empty = verb ? verb->result == &shape_empty : !strcmp(path, REQUEST_API "session");
        if (media && !is_empty && !json_object_size(json_object_get(schema, "properties")) &&
            !json_object_get(schema, "anyOf") && !json_object_get(schema, "additionalProperties"))
            fail_msg("%s: the result with status %s has no schema", path, status);
    }
}

static void
every_result_has_a_schema(void **state)
{
    json_auto_t *document = openapi_document();
    const char *path, *method;
    json_t *methods, *operation;
    (void)state;
    json_object_foreach(json_object_get(document, "paths"), path, methods)
        json_object_foreach(methods, method, operation)
            check_results(document, path, json_object_get(operation, "responses"));
}

static void
labels_stay_text(void **state)
{
    json_t *facts = json_pack("{s:[{s:s, s:s, s:s, s:I}], s:[{s:s, s:f, s:n}]}", "guests", "name",
                              "web", "state", "running", "tags", "\"} 1\nfake{a=\"\\",
                              "memory_bytes", (json_int_t)1 << 40, "usage", "guest", "web",
                              "cpu_percent", 150.0, "resident_bytes");
    CLEANUP_FREE char *text = NULL;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    (void)state;
    prometheus_write(out, facts);
    assert_int_equal(fclose(out), 0);
    assert_non_null(strstr(text, ",tags=\"\\\"} 1\\nfake{a=\\\"\\\\\"} 1\n"));
    assert_null(strstr(text, "\nfake"));
    assert_non_null(strstr(text, "_memory_bytes{guest=\"web\",volume_uuid=\"\"} 1099511627776\n"));
    assert_non_null(strstr(text, "_cpu_usage_ratio{guest=\"web\",host=\"\"} 1.5\n"));
    assert_null(strstr(text, "resident_bytes{"));
    json_decref(facts);
}

static int
load(const char *text, struct config *config)
{
    struct conf_error why;
    struct conf *conf;
    assert_int_equal(conf_parse("web.conf", text, strlen(text), &conf, &why), 0);
    int error = config_load(conf, "/r", config, &why);
    conf_free(conf);
    return error;
}

static void
settings(void **state)
{
    const char *const bad[] = { "listen = :80",
                                "listen = ::1:80",
                                "listen = []:80",
                                "listen = h1:80",
                                "listen = 0.0.0.0:65536",
                                "origin = *",
                                "origin = http://a",
                                "origin = https://a/b",
                                "console = dist",
                                "request-timeout = 0",
                                "port = 80" };
    static struct config config;
    (void)state;
    assert_int_equal(load("listen = [::]:443\norigin = https://a.example:443/", &config), 0);
    assert_int_equal(config.listen.ss_family, AF_INET6);
    assert_string_equal(config.origin, "https://a.example");
    assert_string_equal(config.socket, "/r/run/botella/users.sock");
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_int_equal(load(bad[i], &config), BOT_ECONFIG);
}

static void
bytes_round_trip(void **state)
{
    static unsigned char data[10000];
    (void)state;
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (unsigned char)(i * 7 + i / 256);
    for (size_t size = 0; size <= sizeof data; size += size % 3072 < 4 ? 1 : 1534) {
        struct rpc_buffer back = { 0 };
        json_t *list = bytes_to_json(data, size);
        assert_true(json_string_length(json_array_get(list, 0)) <= API_TEXT_MAX);
        assert_int_equal(bytes_from_json(list, &back), 0);
        assert_int_equal(back.end, size);
        assert_true(!size || memcmp(back.data, data, size) == 0);
        rpc_buffer_free(&back);
        json_decref(list);
    }
}

static void
file_names_stay_in_their_header(void **state)
{
    char header[REQUEST_ATTACHMENT_SIZE], name[1024] = "";
    (void)state;
    request_attachment("a\xc3\xb1o \"1\";\r\n.txt", header);
    assert_string_equal(header, "Content-Disposition: attachment; "
                                "filename*=UTF-8''a%C3%B1o%20%221%22%3B%0D%0A.txt\r\n");
    for (size_t plain = 0; plain < 12; plain++) {
        memset(name, 'a', plain);
        for (size_t at = plain; at < 1000; at += 4)
            snprintf(name + at, 5, "\xf0\x9f\x98\x80");
        request_attachment(name, header);
        assert_string_equal(strrchr(header, '%'), "%80\r\n");
    }
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(routes),
        cmocka_unit_test(tokens),
        cmocka_unit_test(arguments),
        cmocka_unit_test(every_call_is_served_and_documented),
        cmocka_unit_test(resources_agree_with_their_calls),
        cmocka_unit_test(a_path_gives_arguments),
        cmocka_unit_test(every_result_has_a_schema),
        cmocka_unit_test(labels_stay_text),
        cmocka_unit_test(settings),
        cmocka_unit_test(bytes_round_trip),
        cmocka_unit_test(file_names_stay_in_their_header),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
