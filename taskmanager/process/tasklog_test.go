package process

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore"
)

// A long log keeps its first and its last lines without a hole, and says once where output is missing.
func TestLogKeepsBothEnds(t *testing.T) {
	const kept = 1 << 20
	for _, lines := range []int{10, 1500, 3000, 12000} {
		store := objstore.NewMem(time.Now)
		l := newTaskLog(store, "log/k", func(s string) string { return s }, kept, kept)
		var all strings.Builder
		for i := range lines {
			line := fmt.Sprintf("%0999d\n", i)
			all.WriteString(line)
			l.Write([]byte(line))
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		got := printed(t, store, "k")
		head, tail, cut := strings.Cut(got, "\n[output is missing here: a log keeps its first 1 MiB and its last 1 MiB]\n")
		switch {
		case !cut && (got != all.String() || lines >= 3000):
			t.Errorf("%d lines: %d of %d bytes are kept, without a note", lines, len(got), all.Len())
		case cut && (!strings.HasPrefix(all.String(), head) || !strings.HasSuffix(all.String(), tail)):
			t.Errorf("%d lines: the log has a hole besides the one that it names", lines)
		case cut && (min(len(head), len(tail)) < kept || len(got) > 2*(kept+logChunk)+100):
			t.Errorf("%d lines: %d bytes of the beginning and %d of the end are kept", lines, len(head), len(tail))
		}
	}
}

// A line that is longer than a piece is not cut in the middle of a secret.
func TestLongLineKeepsSecretsMasked(t *testing.T) {
	store := objstore.NewMem(time.Now)
	l := newTaskLog(store, "log/k", strings.NewReplacer("swordfish", "***").Replace, logHead, logTail)
	before, after := strings.Repeat("x", logChunk-4), strings.Repeat("y", 2*maxSecretBytes)
	l.Write([]byte(before + "swordfish" + after))
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if got := printed(t, store, "k"); got != before+"***"+after {
		t.Errorf("the log has %q", strings.Trim(got, "xy"))
	}
}

func TestPartsOfSecretsAreMasked(t *testing.T) {
	for _, tt := range []struct{ name, value, printed, want string }{
		{"SECRET_AIRFLOW_CONN_A", "postgres://app:p%40ss%2Fword@db/shop?sslmode=require", "app p@ss/word p%40ss%2Fword db require", "app *** *** db require"},
		{"SECRET_AIRFLOW_CONN_A", "http://%2Fsocket/?api_key=abc%2B123&region=north", "abc+123 north", "*** north"},
		{"SECRET_AIRFLOW_CONN_A", `aws://?__extra__=%7B%22session_token%22%3A%22t0ken%22%7D`, "t0ken", "***"},
		{"SECRET_AIRFLOW_CONN_A", `{"login": "anna", "password": 123456, "extra": "{\"private_key\": \"k3y-text\"}"}`, "anna 123456 k3y-text", "anna *** ***"},
		{"KEY", "-----BEGIN KEY-----\nMIIEvQIBADANBgkqhkiG9w0\n-----END KEY-----", "> MIIEvQIBADANBgkqhkiG9w0", "> ***"},
	} {
		masker := NewMasker(strings.Clone, map[string]string{tt.name: "secret:x"}, map[string]string{tt.name: tt.value}, nil)
		if got := masker.Hide(tt.printed); got != tt.want {
			t.Errorf("with %s, %q became %q, want %q", tt.value, tt.printed, got, tt.want)
		}
	}
	inherited := []string{"AIRFLOW_CONN_B=mysql://root:hunter2@db", "AIRFLOW_VAR_API_TOKEN=abcd1234", "AIRFLOW_VAR_REGION=north"}
	if got := NewMasker(strings.Clone, nil, nil, inherited).Hide("hunter2 abcd1234 north"); got != "*** *** north" {
		t.Errorf("with inherited variables: %q", got)
	}
}
