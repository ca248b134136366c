package secret_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/secret/secrettest"
	"github.com/weirstream/weir/internal/secret/viewscript"
)

func TestValueIsNeverPrinted(t *testing.T) {
	settings := map[string]string{"a": "Bearer ${secret:key}"}
	secrettest.Bind(t, settings, "walnut")
	for shown, v := range map[string]secret.Value{"secret:key": secret.Setting(settings, "a"), secret.Redacted: secret.Plain("walnut")} {
		var out strings.Builder
		holder := struct{ Public, private secret.Value }{v, v}
		fmt.Fprintf(&out, "%v %+[1]v %#[1]v %[2]s %[2]q %[2]d", holder, v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "v", v, "holder", holder)
		err := json.NewEncoder(&out).Encode(holder)
		if got := out.String(); err != nil || strings.Contains(got, "walnut") || !strings.Contains(got, shown) {
			t.Errorf("got %s, %v", got, err)
		}
	}
}

func TestValueFollowsRotation(t *testing.T) {
	settings := map[string]string{"url": "https://h/a?k=${secret:key}", "plain": "walnut"}
	rotate := secrettest.Bind(t, settings, "walnut")
	v := secret.Setting(settings, "url")
	for _, content := range []string{"almond", ""} { // a file is empty while it is rewritten
		rotate(content)
		if got := v.Reveal() + " " + secret.Setting(settings, "plain").Reveal(); got != "https://h/a?k=almond walnut" {
			t.Errorf("with %q: got %s", content, got)
		}
	}
	rotate("cashew")
	stored := v.Conceal("https://h/b?k=walnut&data=${env:HOME}")
	if got := v.Expand(stored); strings.Contains(stored, "walnut") || got != "https://h/b?k=cashew&data=${env:HOME}" {
		t.Errorf("stored %s, restored %s", stored, got)
	}
}

// Only the bucket and the endpoint that a secret was given for get its new value.
func TestCurrentLocation(t *testing.T) {
	settings := map[string]string{"lake": "s3://adopted/lake?secret_key=${secret:key}"}
	rotate := secrettest.Bind(t, settings, "walnut")
	rotate("almond")
	for location, want := range map[string]string{
		"s3://adopted/lake/t?secret_key=walnut":          "s3://adopted/lake/t?secret_key=almond",
		"s3://other/lake?secret_key=walnut":              "s3://other/lake?secret_key=walnut",
		"s3://adopted/lake?secret_key=walnut&endpoint=e": "s3://adopted/lake?secret_key=walnut&endpoint=e",
	} {
		if got := secret.CurrentLocation(location); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRedact(t *testing.T) {
	secrettest.Bind(t, map[string]string{"a": "secret:key", "b.password": "plain-4711", "c.password": "postgres"}, "https://ann:hazel%2Fnut@h")
	for text, want := range map[string]string{
		"wrong password hazel/nut":              "wrong password secret:key",
		"postgres refuses plain-4711":           "postgres refuses secret:redacted",
		"ftp://bob:p@ss@h:21/a, Basic YTpiYw==": "ftp://bob@h:21/a, Basic secret:redacted",
		"x://${env:U}:pw@h x://u:${env:P}@h":    "x://${env:U}@h x://u:${env:P}@h",
		"http://h:80?to=a@b Basic plans":        "http://h:80?to=a@b Basic plans",
	} {
		if got := secret.Redact(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestViewScripts(t *testing.T) {
	script := func(options string) string { return "CREATE TABLE t (n INT) WITH (" + options + ");\n" }
	for _, tt := range []struct{ stored, declared, exposed string }{
		{`'password' = 'it's', 'user' = 'anna'`, `'password' = '${secret:p}', 'user' = '${env:U}'`, "env:U, secret:p"},
		{`'url' = 'http://a:walnut@h'`, `'url' = '${secret:u}'`, "secret:u"},
		{`'topic' = 'a', 'password' = 'walnut'`, `'topic' = 'b', 'password' = '${secret:p}'`, "secret:p"},
		{`'f.basic-auth.user-info' = 'a:walnut'`, `'f.basic-auth.user-info' = 'a:walnut'`, "option f.basic-auth.user-info"},
		{`'path' = 's3://b?secret_key=walnut'`, `'path' = 's3://b?secret_key=walnut'`, "option path"},
		{`'password' = 'secret:p'`, `'password' = '${secret:p}'`, ""},
		{`'password' = '${secret:redacted}'`, `'password' = '${secret:p}'`, ""},
		{`'url' = 'http://a@h'`, `'url' = 'http://a:${secret:p}@h'`, ""},
		{`'topic' = 'a'`, `'topic' = 'a', 'password' = '${secret:p}'`, ""},
	} {
		clean := viewscript.Redact(script(tt.declared))
		if got := viewscript.Exposed("", script(tt.stored), clean); got != tt.exposed || strings.Contains(clean, "walnut") {
			t.Errorf("%s becomes %s and exposed %q, want %q", tt.stored, clean, got, tt.exposed)
		}
	}
	const hint = `CREATE MATERIALIZED VIEW v AS SELECT n FROM t /*+ OPTIONS('headers.X' = 'walnut') */ WHERE 'token' = 'b';`
	if got := viewscript.Redact(hint); got != strings.Replace(hint, "walnut", "${secret:redacted}", 1) {
		t.Error(got)
	}
}
