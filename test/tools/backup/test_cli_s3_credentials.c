/* Where the credentials for S3 come from, and when they are renewed. No test opens a connection. */
#include "tools/backup/s3/keys.h"
#include "tools/backup/s3/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define FILE_KEYS "[default]\naws_access_key_id = file\naws_secret_access_key = a #b\n"
#define JSON_KEYS "{\"Version\": 1, \"AccessKeyId\": \"a\", \"SecretAccessKey\": \"b\\/c\""

enum { HOUR_S = 3600, ERROR_SIZE = 640 };

static char directory[64];
static time_t virtual_now;

/* Replaces the C library's clock, so that hours can pass. */
time_t time(time_t *timer)
{
    if (timer != NULL) {
        *timer = virtual_now;
    }
    return virtual_now;
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void set(const char *name, const char *value)
{
    assert_int_equal(setenv(name, value, 1), 0);
}

/* clearenv would also remove the variable that selects cmocka's output format. */
static void unset_settings(void)
{
    for (size_t i = 0; environ[i] != NULL;) {
        char *name = strndup(environ[i], strcspn(environ[i], "="));
        if (strncmp(name, "CMOCKA_", strlen("CMOCKA_")) == 0 || unsetenv(name) != 0) {
            i++;
        }
        free(name);
    }
}

static int set_up(void **state)
{
    (void)state;
    (void)snprintf(directory, sizeof directory, "/tmp/kvapp-s3-XXXXXX");
    assert_non_null(mkdtemp(directory));
    assert_int_equal(chdir(directory), 0);
    unset_settings();
    set("AWS_CONFIG_FILE", "config");
    set("AWS_SHARED_CREDENTIALS_FILE", "credentials");
    write_file("config", "");
    write_file("credentials", "");
    write_file("output", "");
    virtual_now = 0;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    return unlink("config") | unlink("credentials") | unlink("output") | chdir("/") |
           rmdir(directory);
}

static void open_bucket(struct s3 *s3)
{
    *s3 = (struct s3){0};
    assert_true(s3_settings_init(&s3->settings, "vault", s3->error, sizeof s3->error));
    s3->credentials = s3_credentials_new(&s3->settings);
}

static void close_bucket(struct s3 *s3)
{
    s3_credentials_free(s3->credentials);
    s3_settings_done(&s3->settings);
}

static const char *key_at(struct s3 *s3, time_t now)
{
    virtual_now = now;
    const struct s3_keys *keys = s3_credentials_get(s3, false);
    return keys == NULL ? "none" : keys->id;
}

static void issue(const char *id, int expiry_hour)
{
    char text[200];
    (void)snprintf(text, sizeof text,
                   "{\"Version\": 1, \"AccessKeyId\": \"%s\", \"SecretAccessKey\": \"s\", "
                   "\"Expiration\": \"1970-01-01T%02d:00:00Z\"}",
                   id, expiry_hour);
    write_file("output", text);
}

static void temporary_keys_are_renewed_early_and_outlast_a_failed_renewal(void **state)
{
    (void)state;
    struct s3 s3;
    write_file("config", "[default]\ncredential_process = /bin/cat output");
    open_bucket(&s3);
    issue("first", 1);
    assert_string_equal(key_at(&s3, 0), "first");
    issue("second", 2);
    assert_string_equal(key_at(&s3, HOUR_S / 2), "first");
    assert_string_equal(key_at(&s3, HOUR_S - 120), "second");
    write_file("output", "");
    assert_string_equal(key_at(&s3, 2 * HOUR_S - 120), "second");
    assert_string_equal(key_at(&s3, 2 * HOUR_S + 1), "none");
    issue("third", 3);
    assert_string_equal(key_at(&s3, 2 * HOUR_S + 2), "third");
    close_bucket(&s3);
}

static void a_rotated_file_is_noticed_and_an_incomplete_one_is_ignored(void **state)
{
    (void)state;
    struct s3 s3;
    write_file("credentials", FILE_KEYS);
    open_bucket(&s3);
    assert_string_equal(key_at(&s3, 0), "file");
    write_file("credentials", "[default]\naws_access_key_id = next\n");
    assert_string_equal(key_at(&s3, 0), "file");
    write_file("credentials", "[default]\naws_access_key_id = next\naws_secret_access_key = s");
    assert_string_equal(key_at(&s3, 0), "next");
    close_bucket(&s3);
}

static void assert_setting(enum s3_setting setting, const char *expected)
{
    struct s3 s3;
    open_bucket(&s3);
    assert_non_null(s3.settings.values[setting]);
    assert_string_equal(s3.settings.values[setting], expected);
    close_bucket(&s3);
}

static void assert_source(enum s3_source_field field, const char *expected)
{
    struct s3 s3;
    open_bucket(&s3);
    assert_non_null(s3.settings.identity.sources[0].values[field]);
    assert_string_equal(s3.settings.identity.sources[0].values[field], expected);
    close_bucket(&s3);
}

static void each_source_overrides_the_previous_one(void **state)
{
    (void)state;
    write_file("config", FILE_KEYS);
    assert_source(S3_KEY_ID, "file");
    write_file("config", FILE_KEYS "credential_process = \"a b\" 'c'");
    assert_source(S3_PROCESS, "\"a b\" 'c'");
    write_file("credentials", FILE_KEYS);
    assert_source(S3_SECRET, "a #b");
    set("AWS_ROLE_ARN", "pod");
    set("AWS_WEB_IDENTITY_TOKEN_FILE", "token");
    assert_source(S3_TOKEN_FILE, "token");
    write_file("config", "[default]\nrole_arn = role\nsource_profile = default\n");
    assert_source(S3_ROLE, "role");
    set("AWS_ACCESS_KEY_ID", "variable");
    set("AWS_SECRET_ACCESS_KEY", "s");
    assert_source(S3_KEY_ID, "variable");
}

static void encryption_applies_beside_variables_and_under_any_header(void **state)
{
    (void)state;
    set("AWS_ACCESS_KEY_ID", "variable");
    set("AWS_SECRET_ACCESS_KEY", "s");
    set("AWS_PROFILE", "work");
    write_file("config", "[profile work]\ns3_sse = aws:kms\n");
    assert_setting(S3_ENCRYPTION, "aws:kms");
    write_file("credentials", "[work]\n");
    write_file("config", "[work]\ns3_sse = AES256\n");
    assert_setting(S3_ENCRYPTION, "AES256");
}

/* test/accept/test_botocore.py reads this table. */
static const struct {
    const char *profile, *s3, *sts;
} amazon_endpoints[] = {
    {"region=eu-west-1", "vault.s3.eu-west-1.amazonaws.com", "sts.eu-west-1.amazonaws.com"},
    {"region=cn-north-1", "vault.s3.cn-north-1.amazonaws.com.cn",
     "sts.cn-north-1.amazonaws.com.cn"},
    {"region=eusc-de-east-1", "vault.s3.eusc-de-east-1.amazonaws.eu",
     "sts.eusc-de-east-1.amazonaws.eu"},
    {"region=us-iso-east-1", "vault.s3.us-iso-east-1.c2s.ic.gov", "sts.us-iso-east-1.c2s.ic.gov"},
    {"region=us-east-2\nuse_fips_endpoint=True", "vault.s3-fips.us-east-2.amazonaws.com",
     "sts-fips.us-east-2.amazonaws.com"},
    {"region=us-gov-west-1\nuse_fips_endpoint=true", "vault.s3-fips.us-gov-west-1.amazonaws.com",
     "sts.us-gov-west-1.amazonaws.com"},
    {"region=us-east-2\nuse_dualstack_endpoint=true", "vault.s3.dualstack.us-east-2.amazonaws.com",
     "sts.us-east-2.api.aws"},
    {"region=us-east-2\ns3=\n use_dualstack_endpoint=true",
     "vault.s3.dualstack.us-east-2.amazonaws.com", "sts.us-east-2.amazonaws.com"},
    {"region=us-east-2\ns3=\n use_accelerate_endpoint=true", "vault.s3-accelerate.amazonaws.com",
     "sts.us-east-2.amazonaws.com"},
    {"region=us-east-2\nuse_fips_endpoint=false\ns3=\n addressing_style=path",
     "s3.us-east-2.amazonaws.com", "sts.us-east-2.amazonaws.com"},
    {"region=us-east-2\nendpoint_url=http://a\nignore_configured_endpoint_urls=true",
     "vault.s3.us-east-2.amazonaws.com", "sts.us-east-2.amazonaws.com"},
};

static void amazons_endpoints_follow_the_region_and_the_profile(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof amazon_endpoints / sizeof amazon_endpoints[0]; i++) {
        char text[300];
        (void)snprintf(text, sizeof text, FILE_KEYS "%s", amazon_endpoints[i].profile);
        write_file("config", text);
        struct s3 s3;
        struct s3_settings sts;
        open_bucket(&s3);
        assert_true(s3_settings_init_sts(&sts, &s3.settings, s3.error, sizeof s3.error));
        assert_string_equal(s3.settings.host, amazon_endpoints[i].s3);
        assert_string_equal(sts.host, amazon_endpoints[i].sts);
        s3_settings_done(&sts);
        close_bucket(&s3);
    }
}

static void assert_sts(const char *address)
{
    struct s3 s3;
    struct s3_settings sts;
    open_bucket(&s3);
    assert_true(s3_settings_init_sts(&sts, &s3.settings, s3.error, sizeof s3.error));
    assert_string_equal(sts.address, address);
    assert_true(sts.uses_tls);
    s3_settings_done(&sts);
    close_bucket(&s3);
}

static void sts_is_regional_unless_an_endpoint_is_set(void **state)
{
    (void)state;
    write_file("credentials", FILE_KEYS);
    assert_sts("sts.us-east-1.amazonaws.com:443");
    set("AWS_REGION", "cn-north-1");
    set("AWS_ENDPOINT_URL_S3", "s3.test");
    assert_sts("sts.cn-north-1.amazonaws.com.cn:443");
    write_file("config", "[default]\ns3 =\n  addressing_style = path\nendpoint_url = all.test\n"
                         "services = own\n[services own]\nsqs =\n  endpoint_url = sqs.test\n"
                         "sts =\n  endpoint_url = own.test\n");
    assert_sts("own.test:443");
    assert_setting(S3_ADDRESSING_STYLE, "path");
    set("AWS_ENDPOINT_URL", "both.test");
    assert_sts("both.test:443");
    set("AWS_ENDPOINT_URL_STS", "https://sts.test:8443/");
    assert_sts("sts.test:8443");
}

static void an_expiration_may_have_a_fraction_and_an_offset(void **state)
{
    (void)state;
    static const char *const times[] = {"01:00:00Z", "01:00:00", "03:30:00.123456+02:30",
                                        "00:00:00-0100"};
    struct s3_keys keys;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        char text[200];
        (void)snprintf(text, sizeof text, JSON_KEYS ", \"Expiration\": \"1970-01-01T%s\"}",
                       times[i]);
        assert_null(s3_keys_from_json(slice_of_string(text), &keys));
        assert_int_equal(keys.expires, HOUR_S);
        assert_string_equal(keys.secret, "b/c");
        s3_keys_done(&keys);
    }
    assert_non_null(s3_keys_from_json(slice_of_string(JSON_KEYS ", \"Expiration\": 1}"), &keys));
    static const char *const invalid[] = {"1h",
                                          "1h ago",
                                          "2030-01-31",
                                          "2030-01-31 12:00:00 CET",
                                          "1970-01-01T00:00:00Z",
                                          "1970-01-01T00:00:00+01:00"};
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++) {
        char text[200];
        (void)snprintf(text, sizeof text, JSON_KEYS ", \"Expiration\": \"%s\"}", invalid[i]);
        assert_non_null(s3_keys_from_json(slice_of_string(text), &keys));
    }
}

static void a_program_that_hangs_is_killed(void **state)
{
    (void)state;
    char error[ERROR_SIZE];
    struct s3_keys keys;
    assert_false(s3_credential_process_run("/bin/sleep 1000", 0, NULL, error, sizeof error, &keys));
    assert_non_null(strstr(error, "did not finish"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(temporary_keys_are_renewed_early_and_outlast_a_failed_renewal),
        TEST(a_rotated_file_is_noticed_and_an_incomplete_one_is_ignored),
        TEST(each_source_overrides_the_previous_one),
        TEST(encryption_applies_beside_variables_and_under_any_header),
        TEST(amazons_endpoints_follow_the_region_and_the_profile),
        TEST(sts_is_regional_unless_an_endpoint_is_set),
        TEST(an_expiration_may_have_a_fraction_and_an_offset),
        TEST(a_program_that_hangs_is_killed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
