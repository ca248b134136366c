package driver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/secret/secrettest"
	"github.com/weirstream/weir/internal/testenv"
)

// mskBroker is only signed for. Nothing connects to it.
const mskBroker = "b-1.test.kafka.eu-west-1.amazonaws.com:9098"

func pastedSettings(text string) map[string]string {
	prefix := connectionPrefix("default")
	return map[string]string{prefix + "bootstrap.servers": "127.0.0.1:1", prefix + pastedFile: text}
}

func propsOf(t *testing.T, settings map[string]string, options ...string) map[string]string {
	t.Helper()
	cfg, err := readSource(source(options...), settings, "job", "in")
	if err == nil {
		err = checkClient(sourceSide, cfg.props, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg.props
}

func mechanismOf(t *testing.T, props map[string]string) sasl.Mechanism {
	t.Helper()
	m, err := saslMechanism(props)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// wantLogin checks that the first message of a login contains want.
func wantLogin(t *testing.T, m sasl.Mechanism, want string) sasl.Session {
	t.Helper()
	session, sent, err := m.Authenticate(t.Context(), mskBroker)
	if err != nil || !strings.Contains(string(sent), want) {
		t.Fatalf("%s sends %q, %v; want %q", m.Name(), sent, err, want)
	}
	return session
}

// tokenIssuer returns the URL of a token endpoint for the client weir with the secret walnut.
func tokenIssuer(t *testing.T, issue func(scope string) string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id, key, _ := r.BasicAuth(); id != "weir" || key != "walnut" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, issue(r.FormValue("scope")))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestVendorsProperties(t *testing.T) {
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, testenv.AssumedRole, r.FormValue("RoleArn"), 2200)
	}))
	defer sts.Close()
	testenv.IsolateAWS(t, sts.URL)
	expand := strings.NewReplacer("ISSUER", tokenIssuer(t, strings.ToUpper), "KAFKA", "org.apache.kafka.common.security",
		"AMAZON", "software.amazon.msk.auth.iam", "\n", "\r\n")
	for _, tt := range []struct{ name, text, want string }{
		{"Confluent for Java", `# A comment
bootstrap.servers=host.invalid:9092
sasl.jaas.config=KAFKA.plain.PlainLoginModule required username='KEY' password='a+b/c';
sasl.mechanism=PLAIN
client.dns.lookup=use_all_dns_ips
session.timeout.ms=45000
acks=all
schema.registry.url=https://host.invalid
basic.auth.credentials.source=USER_INFO
basic.auth.user.info=a:b`, "\x00KEY\x00a+b/c"},
		{"Confluent for librdkafka", "sasl.mechanisms=plain\nsasl.username=KEY\nsasl.password=a=b", "\x00KEY\x00a=b"},
		{"a delegation token", `sasl.mechanism=SCRAM-SHA-256
key.serializer=org.apache.kafka.common.serialization.StringSerializer
sasl.jaas.config=KAFKA.scram.ScramLoginModule required username=a password=b tokenauth=true;`, "tokenauth=true"},
		{"Confluent with OAuth", `sasl.mechanism=OAUTHBEARER
sasl.oauthbearer.token.endpoint.url=ISSUER
sasl.login.connect.timeout.ms=15000
sasl.login.callback.handler.class=KAFKA.oauthbearer.secured.OAuthBearerLoginCallbackHandler
sasl.jaas.config= \
  KAFKA.oauthbearer.OAuthBearerLoginModule required \
  clientId='weir' scope='read' clientSecret='walnut' extension_logicalCluster='lkc-1';`,
			"auth=Bearer READ\x01logicalCluster=lkc-1\x01"},
		{"Event Hubs", `sasl.mechanism=PLAIN
group.id=$Default
request.timeout.ms=60000
sasl.jaas.config=KAFKA.plain.PlainLoginModule required username="$ConnectionString" \
  password="Endpoint=sb://host.invalid/;SharedAccessKey=k=";`,
			"\x00$ConnectionString\x00Endpoint=sb://host.invalid/;SharedAccessKey=k="},
		{"MSK", `sasl.mechanism = AWS_MSK_IAM
sasl.jaas.config = AMAZON.IAMLoginModule required;
sasl.client.callback.handler.class = AMAZON.IAMClientCallbackHandler`, `"x-amz-credential":"base/`},
		{"MSK with a role", `sasl.mechanism=OAUTHBEARER
sasl.jaas.config=KAFKA.oauthbearer.OAuthBearerLoginModule required awsRoleArn="reader";
sasl.login.callback.handler.class=AMAZON.IAMOAuthBearerLoginCallbackHandler
sasl.client.callback.handler.class=AMAZON.IAMOAuthBearerLoginCallbackHandler`, `"x-amz-credential":"reader/`},
		{"escapes", `sasl.jaas.config: PlainLoginModule required username=ann password="\u00e4\\"b";\`, "\x00ann\x00ä\"b"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			settings := pastedSettings(expand.Replace("security.protocol=SASL_SSL\n" + tt.text))
			wantLogin(t, mechanismOf(t, propsOf(t, settings)), tt.want)
		})
	}
}

func TestPastedMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"walnut":                          "line 2 is not NAME=VALUE",
		"sasl.pasword=walnut":             "no client property sasl.pasword",
		"sasl.mechanism=OAUTHBEARER":      "needs exactly one of",
		loginHandler + "=com.example.Own": "Weir cannot run",

		jaasConfig + `=PlainLoginModule required password="walnut`:     "check its quotes",
		jaasConfig + `=PlainLoginModule required token="walnut";`:      "has the option token",
		jaasConfig + `=ScramLoginModule required password="walnut";`:   "needs sasl.mechanism",
		"sasl.mechanism=OAUTHBEARER\n" + tokenEndpoint + "=file:token": "cannot be a file",
	} {
		_, err := ConnectionOptions("default", pastedSettings("security.protocol=SASL_SSL\n"+text))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "walnut") {
			t.Errorf("%s: got %s, want %s and no password", text, got, want)
		}
	}
}

func TestPastedSecret(t *testing.T) {
	file := func(key string) string {
		return jaasConfig + "=PlainLoginModule required username='ann' password='" + key + "';\n" +
			"bearer.auth.client.secret=other-hazelnut\n" + registryLogin + "=ann:third-hazelnut"
	}
	settings := pastedSettings("secret:key")
	propsOf(t, settings, "security.protocol", "SASL_SSL") // as weir check does, without the secret
	rotate := secrettest.Bind(t, settings, file("first-hazelnut"))
	m := mechanismOf(t, propsOf(t, settings))
	wantLogin(t, m, "first-hazelnut")
	rotate(file("second-hazelnut"))
	wantLogin(t, m, "second-hazelnut")
	if got := secret.Redact("second-hazelnut other-hazelnut third-hazelnut"); strings.Contains(got, "hazelnut") {
		t.Errorf("a message shows %s", got)
	}
	settings[connectionPrefix("default")+"sasl.username"] = "bob"
	wantLogin(t, mechanismOf(t, propsOf(t, settings)), "\x00bob\x00second")
	own := "PlainLoginModule required username=cy password=own;"
	wantLogin(t, mechanismOf(t, propsOf(t, settings, jaasConfig, own)), "\x00cy\x00own")
}

func TestPastedBrokers(t *testing.T) {
	const login = "\nsasl.username=ann\nsasl.password="
	settings := map[string]string{connectionPrefix("default") + pastedFile: "secret:key"}
	propsOf(t, settings) // as weir check does, without the secret
	rotate := secrettest.Bind(t, settings, "bootstrap.servers=SASL_SSL://127.0.0.1:1"+login+"first")
	props := propsOf(t, settings)
	if got := props["bootstrap.servers"]; got != "127.0.0.1:1" {
		t.Errorf("the brokers are %s", got)
	}
	rotate("bootstrap.servers=127.0.0.1:2" + login + "for-other-brokers")
	wantLogin(t, mechanismOf(t, props), "first")
	settings[connectionPrefix("default")+"bootstrap.servers"] = "127.0.0.1:3"
	if got := propsOf(t, settings)["bootstrap.servers"]; got != "127.0.0.1:3" {
		t.Errorf("the brokers are %s, although a setting overrides the file", got)
	}
}

func TestTokenIsKeptUntilRefused(t *testing.T) {
	var issued atomic.Int64
	m := mechanismOf(t, map[string]string{
		"sasl.mechanism": oauthBearer, "sasl.oauthbearer.client.id": "weir", "sasl.oauthbearer.client.secret": "walnut",
		tokenEndpoint: tokenIssuer(t, func(string) string { return fmt.Sprint(issued.Add(1)) }),
	})
	wantLogin(t, m, "Bearer 1")
	_, _, err := wantLogin(t, m, "Bearer 1").Challenge([]byte(`{"status":"invalid_token"}`))
	if !strings.Contains(fmt.Sprint(err), "invalid_token") {
		t.Errorf("got %v, want the broker's reason", err)
	}
	wantLogin(t, m, "Bearer 2")
}
