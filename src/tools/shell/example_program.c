/*
 * Each line of a template begins with its conditions and a bar:
 *
 *     space  always          A  with a CA file               S  with shards: a cluster client
 *     T      with TLS        C  with a client certificate    N  no shards: a Sentinel client
 *
 * $user, $ca, $cert and $key become string literals, and $servers the elements of a list.
 */
#include "tools/shell/example_program.h"

#include "redis/state/resp/resp_client.h"

/* The formatter would join or split the programs' lines. */
/* clang-format off */

static const char python[] =
    " |import os\n"
    " |import time\n"
    " |\n"
    " |import redis\n"
    " |\n"
    " |options = dict(\n"
    " |    username=$user,\n"
    " |    password=os.environ[\"REDIS_PASSWORD\"],\n"
    "T|    ssl=True,\n"
    "A|    ssl_ca_certs=$ca,\n"
    "C|    ssl_certfile=$cert,\n"
    "C|    ssl_keyfile=$key,\n"
    " |    socket_connect_timeout=1,\n"
    " |)\n"
    " |servers = [$servers]\n"
    "N|sentinel = redis.Sentinel(servers, sentinel_kwargs=options, **options)\n"
    "N|client = sentinel.master_for(\"mymaster\")\n"
    "S|nodes = [redis.cluster.ClusterNode(host, port) for host, port in servers]\n"
    "S|client = redis.RedisCluster(startup_nodes=nodes, **options)\n"
    " |\n"
    " |while True:\n"
    " |    try:\n"
    " |        print(client.incr(\"counter\"))\n"
    "N|    except redis.RedisError as error:\n"
    "S|    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:\n"
    " |        print(error)\n"
    " |    time.sleep(1)\n";

static const char node[] =
    "T|const fs = require('fs');\n"
    " |const Redis = require('ioredis');\n"
    " |\n"
    " |const username = $user;\n"
    " |const password = process.env.REDIS_PASSWORD;\n"
    "T|const tls = {\n"
    "A|    ca: fs.readFileSync($ca),\n"
    "C|    cert: fs.readFileSync($cert),\n"
    "C|    key: fs.readFileSync($key),\n"
    "T|};\n"
    "N|const client = new Redis({\n"
    "N|    name: 'mymaster',\n"
    "N|    sentinels: [$servers],\n"
    "N|    username, password, sentinelUsername: username, sentinelPassword: password,\n"
    "NT|    tls, sentinelTLS: tls, enableTLSForSentinelMode: true,\n"
    "S|const client = new Redis.Cluster([$servers], {\n"
    "S|    redisOptions: {\n"
    "S|        username, password,\n"
    "ST|        tls,\n"
    "S|    },\n"
    "ST|    dnsLookup: (host, done) => done(null, host), // keeps the name for TLS\n"
    " |});\n"
    " |client.on('error', (error) => console.log(error.message));\n"
    " |\n"
    " |setInterval(() => client.incr('counter').then(console.log, console.log), 1000);\n";

static const char go[] =
    " |package main\n"
    " |\n"
    " |import (\n"
    " |    \"context\"\n"
    "T|    \"crypto/tls\"\n"
    "A|    \"crypto/x509\"\n"
    " |    \"fmt\"\n"
    " |    \"os\"\n"
    " |    \"time\"\n"
    " |\n"
    " |    \"github.com/redis/go-redis/v9\"\n"
    " |)\n"
    " |\n"
    " |func main() {\n"
    "T|    config := &tls.Config{}\n"
    "A|    ca, err := os.ReadFile($ca)\n"
    "A|    if err != nil {\n"
    "A|        panic(err)\n"
    "A|    }\n"
    "A|    config.RootCAs = x509.NewCertPool()\n"
    "A|    config.RootCAs.AppendCertsFromPEM(ca)\n"
    "C|    certificate, err := tls.LoadX509KeyPair($cert, $key)\n"
    "C|    if err != nil {\n"
    "C|        panic(err)\n"
    "C|    }\n"
    "C|    config.Certificates = []tls.Certificate{certificate}\n"
    " |    user, password := $user, os.Getenv(\"REDIS_PASSWORD\")\n"
    "N|    client := redis.NewFailoverClient(&redis.FailoverOptions{\n"
    "N|        MasterName:       \"mymaster\",\n"
    "N|        SentinelAddrs:    []string{$servers},\n"
    "N|        Username:         user,\n"
    "N|        Password:         password,\n"
    "N|        SentinelUsername: user,\n"
    "N|        SentinelPassword: password,\n"
    "NT|        TLSConfig:        config,\n"
    "S|    client := redis.NewClusterClient(&redis.ClusterOptions{\n"
    "S|        Addrs:    []string{$servers},\n"
    "S|        Username: user,\n"
    "S|        Password: password,\n"
    "ST|\n"
    "ST|        TLSConfig: config,\n"
    " |    })\n"
    " |\n"
    " |    for range time.Tick(time.Second) {\n"
    " |        count, err := client.Incr(context.Background(), \"counter\").Result()\n"
    " |        if err != nil {\n"
    " |            fmt.Println(err)\n"
    " |        } else {\n"
    " |            fmt.Println(count)\n"
    " |        }\n"
    " |    }\n"
    " |}\n";

static const char java[] =
    " |import io.lettuce.core.*;\n"
    "S|import io.lettuce.core.cluster.*;\n"
    "T|import java.io.File;\n"
    "S|import java.util.ArrayList;\n"
    " |import java.util.List;\n"
    " |\n"
    " |public class Main {\n"
    " |    public static void main(String[] arguments) throws InterruptedException {\n"
    " |        var user = $user;\n"
    " |        var password = System.getenv(\"REDIS_PASSWORD\");\n"
    "N|        var uri = RedisURI.builder().withSentinelMasterId(\"mymaster\");\n"
    "S|        var uris = new ArrayList<RedisURI>();\n"
    " |        for (var server : List.of($servers)) {\n"
    "N|            var sentinel = RedisURI.builder(RedisURI.create(\"redis://\" + server));\n"
    "N|            uri.withSentinel(sentinel.withAuthentication(user, password).build());\n"
    "S|            var uri = RedisURI.builder(RedisURI.create(\"redis://\" + server));\n"
    "ST|            uri.withSsl(true);\n"
    "S|            uris.add(uri.withAuthentication(user, password).build());\n"
    " |        }\n"
    "N|        uri.withAuthentication(user, password);\n"
    "NT|        uri.withSsl(true);\n"
    "T|        var tls = SslOptions.builder();\n"
    "A|        tls.trustManager(new File($ca));\n"
    "C|        tls.keyManager(new File($cert), new File($key), null);\n"
    "N|        var lettuce = RedisClient.create(uri.build());\n"
    "NT|        lettuce.setOptions(ClientOptions.builder().sslOptions(tls.build()).build());\n"
    "S|        var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh();\n"
    "S|        refresh.enableAllAdaptiveRefreshTriggers();\n"
    "S|        var options = ClusterClientOptions.builder();\n"
    "S|        options.topologyRefreshOptions(refresh.build());\n"
    "ST|        options.sslOptions(tls.build());\n"
    "S|        var lettuce = RedisClusterClient.create(uris);\n"
    "S|        lettuce.setOptions(options.build());\n"
    " |        var client = lettuce.connect().sync();\n"
    " |\n"
    " |        while (true) {\n"
    " |            try {\n"
    " |                System.out.println(client.incr(\"counter\"));\n"
    " |            } catch (RedisException error) {\n"
    " |                System.out.println(error);\n"
    " |            }\n"
    " |            Thread.sleep(1000);\n"
    " |        }\n"
    " |    }\n"
    " |}\n";

/* clang-format on */

static const struct language {
    const char *template;
    /* The texts before a server's host, before its port, and after it. NULL: "HOST:PORT" */
    const char *server[3];
    const char *usage;
} languages[] = {
    [EXAMPLE_PYTHON] = {python,
                        {"(", ", ", ")"},
                        "Run `pip install redis`, then `python3 app.py`."},
    [EXAMPLE_NODE] = {node,
                      {"{host: ", ", port: ", "}"},
                      "Run `npm install ioredis`, then `node app.js`."},
    [EXAMPLE_GO] = {go, {NULL}, "Run `go mod init app && go mod tidy`, then `go run app.go`."},
    [EXAMPLE_JAVA] = {java, {NULL}, "Main.java needs the dependency io.lettuce:lettuce-core."},
};

/* All four languages understand these escapes. */
static void put_literal(const char *text, struct buf *out)
{
    buf_put_u8(out, '"');
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        if (*at < ' ') {
            buf_print(out, "\\%03o", *at);
        } else {
            buf_print(out, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at);
        }
    }
    buf_put_u8(out, '"');
}

static void put_servers(const struct language *language, const struct address_list *servers,
                        struct buf *out)
{
    const char *const *texts = language->server;
    for (size_t i = 0; i < servers->count; i++) {
        const char *address = servers->at[i].address;
        char host[ADDRESS_SIZE_MAX];
        address_host(address, host);
        buf_print(out, "%s", i == 0 ? "" : ", ");
        if (texts[0] == NULL) {
            put_literal(address, out);
        } else {
            buf_print(out, "%s\"%s\"%s%s%s", texts[0], host, texts[1], strrchr(address, ':') + 1,
                      texts[2]);
        }
    }
}

static void put_line(const struct language *language, const struct example_login *login,
                     struct slice line, struct buf *out)
{
    const struct {
        const char *name;
        const char *value; /* NULL: the servers */
    } variables[] = {{"user", login->user},
                     {"ca", login->authority},
                     {"cert", login->certificate},
                     {"key", login->key},
                     {"servers", NULL}};
    buf_append_slice(out, text_split(&line, '$'));
    while (line.size > 0) {
        const struct slice part = text_split(&line, '$');
        size_t i = 0;
        while (!slice_has_prefix(part, slice_of_string(variables[i].name))) {
            i++;
            CHECK(i < sizeof variables / sizeof variables[0]);
        }
        if (variables[i].value == NULL) {
            put_servers(language, login->servers, out);
        } else {
            put_literal(variables[i].value, out);
        }
        const size_t name_size = strlen(variables[i].name);
        buf_append(out, part.data + name_size, part.size - name_size);
    }
    buf_put_u8(out, '\n');
}

static bool all_hold(struct slice conditions, const struct example_login *login)
{
    bool hold = true;
    for (size_t i = 0; i < conditions.size; i++) {
        const uint8_t condition = conditions.data[i];
        hold &= condition == ' ' || (condition == 'T' && login->has_tls) ||
                (condition == 'A' && login->authority[0] != '\0') ||
                (condition == 'C' && login->certificate[0] != '\0') ||
                condition == (login->has_shards ? 'S' : 'N');
    }
    return hold;
}

void example_program_put(enum example_language language, const struct example_login *login,
                         struct buf *out)
{
    for (struct slice rest = slice_of_string(languages[language].template); rest.size > 0;) {
        struct slice line = text_split(&rest, '\n');
        if (all_hold(text_split(&line, '|'), login)) {
            put_line(&languages[language], login, line, out);
        }
    }
}

const char *example_program_usage(enum example_language language)
{
    return languages[language].usage;
}
