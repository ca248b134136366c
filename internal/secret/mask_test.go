package secret

import (
	"encoding/json"
	"strings"
	"testing"
)

// In each text, PW is a password. Mask replaces it and changes nothing else.
func TestMask(t *testing.T) {
	for _, text := range []string{
		"WITH ('connector' = 'jdbc', 'password' = 'PW', 'user' = 'ann')",
		"OPTIONS (password 'PW', `api_key` \"PW\", 'bearer'\n  = 'PW')",
		`'x' = 'PlainLoginModule required username="ann" password="PW";'`,
		"postgres://ann:PW@db:5432/shop?sslmode=require&password=PW&x=a@b",
		"s3://b/x?access_key=PW&secret_key=PW&endpoint=http://s3:9000", "redis://:PW@cache", "ftp://${env:U}:PW@host",
		"PGPASSWORD=PW psql; export API_TOKEN='PW'; tool --password PW --client-secret=PW",
		"curl -u ann:PW -H 'Authorization: Bearer PW' -H \"X-Api-Key: PW\" https://host",
		`conn = connect(host="db", password="PW"); d = {"token": "PW"}`,
		`level=WARN msg="bad option password=\"PW\"" n=1`,
		"flow: f # password: PW\nsource: {postgres: {user: postgres, password: PW, url: 'postgres://a:PW@h'}}\n",
		"flow: f\nparameters:\n  x: PW\nsink:\n  http:\n    bearer: ${x}\n    headers: {X-Api-Key: \"PW\", Accept: text}\n",
		"dag: d\ntasks:\n  a: {shell: run, env: {DB_PASS: PW, DAY: x}}\n",
		"dag: d\ntasks:\n  a: {http: {body: '{\"password\": \"PW\"}'}}\n  b:\n    shell: |\n      PGPASSWORD=PW psql\n      ls\n",
		"flow: f\n  broken: [\npassword: PW\n",

		// None of these has one.
		"flow: f\nsource: {kafka: {fields: {password: \"string?\", token: long}, properties: {sasl.password: 'secret:k'}}}\n",
		"'password' = '${secret:db}', 'bearer' = '${key}', url = 'http://a:${env:P}@h', 'password' = ''",
		"SELECT 1 FROM a JOIN b ON a.password = b.password WHERE token = 'x' AND a.token=b.token",
		`column password: cannot be cast; unexpected token "x"; use one of 'password', 'user'`,
		"http://host:8080/users/@ann?page_token=7", `PGPASSWORD=$PASSWORD psql; x = "password=" + p + "x"`,
	} {
		for _, password := range []string{"postgres", "a1-B2_c3"} {
			want := strings.ReplaceAll(text, "PW", Redacted)
			if got := Mask(strings.ReplaceAll(text, "PW", password)); got != want || Mask(got) != got {
				t.Errorf("got  %s\nthen %s\nwant %s", got, Mask(got), want)
			}
		}
	}
}

func TestMaskAwkwardPasswords(t *testing.T) {
	for _, text := range []string{
		`'password' = 'wal''nut', 'kept' = ''`, `'password' = 'wal\'nut', 'kept' = ''`, `'password' = 'walnut\', 'kept' = ''`,
		"mysql://ann:wal@nut@kept/db", "mysql://ann:wal/nut#@kept/db",
		"flow: kept\npassword: \"wal\\\"nut\"\n", "flow: kept\npassword: >\n  wal\n  nut\n", "flow: kept\npassword: wal nut, x\n",
		"flow: kept\nx: &a walnut\npassword: *a\n", "flow: kept\nü: {ö: 1, password: wal, secret: nut}\n",
		"flow: kept\nkey: |\n  -----BEGIN RSA PRIVATE KEY-----\n  walnut\n  -----END RSA PRIVATE KEY-----\n",
	} {
		if got := Mask(text); strings.Contains(got, "wal") || strings.Contains(got, "nut") || !strings.Contains(got, "kept") {
			t.Errorf("%s\ngives %s", text, got)
		}
	}
}

func TestMaskJSON(t *testing.T) {
	const document = `{"token":"weir_1","params":{"a":"PW","db_password":"PW","n":"7"},"options":{"password":["PW"]},` +
		`"text":"x\n'password' = 'PW'","result":{"env":{"password":"data"}},"n":1}`
	got := MaskJSON([]byte(strings.ReplaceAll(document, "PW", "walnut")), func(v string) bool { return v == "walnut" })
	if want := strings.ReplaceAll(document, "PW", Redacted); string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestUnmask(t *testing.T) {
	const original = "flow: f\nsource:\n  password: one\nsink:\n  password: two\n"
	masked := Mask(original)
	if got := Unmask("# new\n"+masked, original); got != "# new\n"+original {
		t.Errorf("got %s", got)
	}
	// With one of two equal lines removed, nobody knows which password is left.
	edited := strings.Replace(masked, "source:\n  password: "+Redacted+"\n", "", 1)
	if got := Unmask(edited, original); got != edited {
		t.Errorf("got %s", got)
	}
}

func FuzzMask(f *testing.F) {
	f.Add("flow: f\na: {password: 'x', b: &c d}\n")
	f.Add(`{"params":{"a":"'password' = \"x\\"}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if got := Mask(text); got != text && !strings.Contains(got, Redacted) {
			t.Errorf("%q became %q", text, got)
		}
		if quoted, _ := json.Marshal(text); !json.Valid(MaskJSON(quoted, nil)) {
			t.Errorf("%s is no longer JSON", quoted)
		}
	})
}
