package el_test

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow/nifi/el"
)

// The file has random expressions, with the results of NiFi's own library in UTC.
func TestSameResultsAsNiFi(t *testing.T) {
	text, err := os.ReadFile("testdata/nifi-1.28.1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var r struct {
			Text, NiFi string
			Attributes map[string]string
			Fails      bool
		}
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		template, err := el.Parse(r.Text)
		if err != nil {
			t.Fatalf("%s: %v", r.Text, err)
		}
		got, err := template[0].Evaluate(r.Attributes)
		if (err != nil) != r.Fails || got != r.NiFi {
			t.Errorf("got %q, %v for %s", got, err, line)
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"${a":                          "not closed",
		"$${a}":                        "for a dollar sign",
		"${nextInt()}":                 "nextInt is not supported",
		"${a:repeat(1, 5)}":            "with 2 arguments",
		`${a:append('\'b\'')}`:         "misreads the escaped quotes",
		"${a:find('(')}":               "no regular expression",
		"${a:hash('MD2')}":             "MD2 is not supported",
		"${a:format('yyyyTHH')}":       "T is not supported",
		"${a:format('H', 'UTC+1')}":    "not a time zone",
		"${a:format('z', 'PST')}":      "use Z or X",
		"${a:toDate('YYYY-ww')}":       "not supported for parsing",
		"${a:jsonPath('$.b.sum()')}":   "not supported from ()",
		"${a:jsonPathDelete('$.b.*')}": "cannot be changed",

		strings.Repeat("${a:append(", 600): "1000 functions",
	} {
		if _, err := el.Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %q", text, err, want)
		}
	}
}
