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

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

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

func startSASLBroker(t *testing.T, protocol, javaOption string, settings ...string) {
	settings = append(settings,
		"listeners=PLAINTEXT://"+openListener+",CONTROLLER://127.0.0.1:19463,LOGIN://127.0.0.1:19464",
		"advertised.listeners=PLAINTEXT://"+openListener+",LOGIN://"+saslListener,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:"+protocol)
	words := strings.ReplaceAll(strings.Join(settings, "\n"), " ", `\u0020`)
	startScript(t, "kafka.sh", "19462", "JAVA_TOOL_OPTIONS="+javaOption, "KAFKA_SETTINGS="+words)
}

// checkLogin commits a row and reads it with a pasted login. With each variant added, it must get that error.
func checkLogin(t *testing.T, login string, variants map[string]string) {
	settings := func(more string) map[string]string {
		file := "bootstrap.servers=" + saslListener + "\n" + login + "\n" + more
		return map[string]string{connectionPrefix("default") + pastedFile: file}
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
	for more, want := range variants {
		opts, err := ConnectionOptions("default", settings(more))
		if err == nil {
			_, err = kadm.NewClient(client(t, []string{saslListener}, append(opts, kgo.RequestRetries(0))...)).ListTopics(t.Context())
		}
		t.Logf("with %s: %v", more, err)
		if (err == nil) != (want == admitted) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("want %q", want)
		}
	}
}

const admitted = "<nil>"

// javaKeystores has keytool make one key for localhost. It returns the properties for a choice among the files.
func javaKeystores(t *testing.T) func(key, trust string) string {
	dir := t.TempDir()
	for _, args := range []string{
		"-genkeypair -keystore key.p12 -keyalg RSA -dname CN=localhost -ext san=dns:localhost",
		"-exportcert -keystore key.p12 -file cert",
		"-importcert -keystore trust.p12 -file cert",
		"-importcert -keystore trust.jks -storetype JKS -file cert",
		"-importkeystore -srckeystore key.p12 -srcstorepass hazelnut -destkeystore key.jks -deststoretype JKS -destkeypass almond",
	} {
		cmd := exec.Command(testenv.Program(t, "keytool"), strings.Fields(args+" -alias a -noprompt -storepass hazelnut")...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("keytool %s: %v: %s", args, err, out)
		}
	}
	return func(key, trust string) string {
		return fmt.Sprintf("ssl.keystore.location=%s\nssl.keystore.password=hazelnut\nssl.truststore.location=%s",
			filepath.Join(dir, key), filepath.Join(dir, trust))
	}
}

// The broker also demands a client certificate.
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
	const listener, classes = "listener.name.login.oauthbearer.", "org.apache.kafka.common.security.oauthbearer."
	const module = "sasl.jaas.config=" + classes + "OAuthBearerLoginModule required"
	stores := javaKeystores(t)
	pkcs12 := stores("key.p12", "trust.p12") + "\nssl.truststore.password=hazelnut\nssl.key.password=hazelnut"
	startSASLBroker(t, "SASL_SSL", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:"+keys,
		pkcs12, "listener.name.login.ssl.client.auth=required",
		"sasl.enabled.mechanisms=OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=file:"+keys,
		"sasl.oauthbearer.expected.audience=kafka", "sasl.oauthbearer.expected.issuer=test", listener+module+";",
		listener+"sasl.server.callback.handler.class="+classes+"OAuthBearerValidatorCallbackHandler")
	jks := "security.protocol=SASL_SSL\nssl.key.password=almond\n" + stores("key.jks", "trust.jks") + "\n"
	checkLogin(t, jks+module+" clientId='weir' clientSecret='walnut' scope='kafka';\n"+tokenEndpoint+"="+issuer,
		map[string]string{
			"sasl.oauthbearer.scope=other":         "invalid_token",
			"sasl.oauthbearer.scope=expired":       "invalid_token",
			"sasl.oauthbearer.client.secret=wrong": "refuses the client",
			"security.protocol=SSL":                "",
			"ssl.keystore.location=":               "",
			"ssl.truststore.location=":             "unknown authority",
			"ssl.truststore.password=wrong":        "check its passwords",
			"ssl.key.password=wrong":               "check its passwords",
			pkcs12:                                 admitted,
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
	startSASLBroker(t, "SASL_PLAINTEXT", "-Djava.security.krb5.conf="+dir+"/krb5.conf",
		"sasl.enabled.mechanisms=GSSAPI", service+"hdfs",
		"listener.name.login.gssapi."+login("hdfs/localhost"))
	checkLogin(t, "security.protocol=SASL_PLAINTEXT\n"+service+"hdfs\n"+login("guest"), map[string]string{
		jaasConfig + "=\nsasl.kerberos.principal=guest\nsasl.kerberos.keytab=" + dir + "/all.keytab": admitted,

		login("nobody"):               "login with Kerberos",
		service + "unknown":           "no Kerberos ticket",
		service + "HTTP":              "SASL_AUTHENTICATION_FAILED", // the broker cannot read that ticket
		"security.protocol=PLAINTEXT": "",
	})
}
