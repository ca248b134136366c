package driver

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// The listeners of the broker that startSASLBroker starts. Kerberos needs a host name.
const (
	openListener = "127.0.0.1:19462"
	saslListener = "localhost:19464"
)

// startScript runs a server of deploy/real on empty data until the test ends.
func startScript(t *testing.T, script, port string, env ...string) {
	run := func(command string) {
		cmd := exec.Command(filepath.Join(testenv.Root(t), "deploy/real", script), command, port)
		cmd.Env = append(os.Environ(), env...)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s %s: %v: %s", script, command, err, out)
		}
	}
	run("wipe")
	t.Cleanup(func() { run("wipe") })
	run("start")
}

func startSASLBroker(t *testing.T, javaOption string, settings ...string) {
	settings = append(settings,
		"listeners=PLAINTEXT://"+openListener+",CONTROLLER://127.0.0.1:19463,SASL_PLAINTEXT://127.0.0.1:19464",
		"advertised.listeners=PLAINTEXT://"+openListener+",SASL_PLAINTEXT://"+saslListener,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT")
	words := strings.ReplaceAll(strings.Join(settings, "\n"), " ", `\u0020`)
	startScript(t, "kafka.sh", "19462", "JAVA_TOOL_OPTIONS="+javaOption, "KAFKA_SETTINGS="+words)
}

// checkLogin commits a row and reads it with a pasted login. With each line of refused added, it must get that error.
func checkLogin(t *testing.T, login string, refused map[string]string) {
	settings := func(more string) map[string]string {
		all := pastedSettings("security.protocol=SASL_PLAINTEXT\n" + login + "\n" + more)
		all[connectionPrefix("default")+"bootstrap.servers"] = saslListener
		return all
	}
	makeTopic(t, client(t, []string{openListener}), "out", 1)
	wd, row := newWorld(), event{1, "ann"}
	to := wd.env("snk", 0, 1, sink("startup_timeout", "1m"), nil)
	from := wd.env("src", 0, 1, source("topics", "out", "startup_timeout", "1m"), nil)
	to.Settings, from.Settings = settings(""), settings("")
	w := openWriter(t, to, nil)
	if n, err := w.Write(batchOf(row), 0); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	commit(t, openCommitter(t, to), 1, handles(0, 1, prepare(t, w, 1)))
	if got, _ := drain[event](t, open(t, from, nil), wd, 1); len(got) != 1 || got[0] != row {
		t.Errorf("got %v, want %v", got, row)
	}
	for more, want := range refused {
		opts, err := ConnectionOptions("default", settings(more))
		if err != nil {
			t.Fatal(err)
		}
		err = client(t, []string{saslListener}, opts...).Ping(t.Context())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: got %v, want an error with %q", more, err, want)
		}
	}
}

func TestRealOAuth(t *testing.T) {
	testenv.Part(t, "kafka")
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	encode, keys := base64.RawURLEncoding.EncodeToString, filepath.Join(t.TempDir(), "keys.json")
	set := fmt.Appendf(nil, `{"keys":[{"kty":"RSA","kid":"1","alg":"RS256","e":"AQAB","n":%q}]}`, encode(key.N.Bytes()))
	if err := os.WriteFile(keys, set, 0o600); err != nil {
		t.Fatal(err)
	}
	issuer := tokenIssuer(t, func(scope string) string {
		issued, audience := time.Now().Unix(), scope
		if scope == "expired" {
			issued, audience = issued-7200, "kafka"
		}
		claims := fmt.Appendf(nil, `{"iss":"test","sub":"weir","aud":%q,"iat":%d,"exp":%d}`, audience, issued, issued+3600)
		text := encode([]byte(`{"alg":"RS256","kid":"1"}`)) + "." + encode(claims)
		sum := sha256.Sum256([]byte(text))
		signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
		if err != nil {
			t.Error(err)
		}
		return text + "." + encode(signature)
	})
	const listener, classes = "listener.name.sasl_plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer."
	const module = "sasl.jaas.config=" + classes + "OAuthBearerLoginModule required"
	startSASLBroker(t, "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:"+keys,
		"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file:"+keys,
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=test", listener+module+";",
		listener+"sasl.server.callback.handler.class="+classes+"OAuthBearerValidatorCallbackHandler")
	checkLogin(t, module+" clientId='weir' clientSecret='walnut' scope='kafka';\n"+tokenEndpoint+"="+issuer,
		map[string]string{
			"sasl.oauthbearer.scope=other":         "invalid_token",
			"sasl.oauthbearer.scope=expired":       "invalid_token",
			"sasl.oauthbearer.client.secret=wrong": "refuses the client",
			"security.protocol=PLAINTEXT":          "",
		})
}

// The KDC is that of hdfs.sh, so the broker's service has the name hdfs.
func TestRealKerberos(t *testing.T) {
	testenv.Part(t, "kafka")
	dir := t.TempDir()
	startScript(t, "hdfs.sh", "17844", "HDFS_MODE=secure", "WEIR_SERVER_DIR="+dir)
	t.Setenv("KRB5_CONFIG", dir+"/krb5.conf")
	login := func(principal string) string {
		return fmt.Sprintf("sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required "+
			"useKeyTab=true storeKey=true keyTab=%q principal=%q;", dir+"/all.keytab", principal+"@WEIR.TEST")
	}
	const service = "sasl.kerberos.service.name="
	startSASLBroker(t, "-Djava.security.krb5.conf="+dir+"/krb5.conf", "sasl.enabled.mechanisms=GSSAPI", service+"hdfs",
		"listener.name.sasl_plaintext.gssapi."+login("hdfs/localhost"))
	checkLogin(t, service+"hdfs\n"+login("guest"), map[string]string{
		login("nobody"):               "login with Kerberos",
		service + "unknown":           "no Kerberos ticket",
		service + "HTTP":              "", // the broker cannot read that ticket
		"security.protocol=PLAINTEXT": "",
	})
}
