package main

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/weirstream/weir/node"
)

// Each file of this project has a letter outside of ASCII in its second line.
var accentedProject = map[string]string{
	"weir.yaml": "project: p\nexternal: ['topic:in', 'växjö']\n",
	"copy.yaml": "flow: copy\nsteps: [{where: \"town = 'Växjö'\"}]\n" +
		"source: {kafka: {topic: in, fields: {town: string}}}\nsink: console\n",
	"towns.sql": "CREATE TABLE src (town STRING) WITH ('connector' = 'kafka', 'topic' = 'in', 'format' = 'json');\n" +
		"CREATE MATERIALIZED VIEW towns AS SELECT town FROM src WHERE town = 'Växjö';\n",
	"towns.test.yaml": "tests:\n  - {name: kept, given: {src: [{town: Växjö}, {town: x}]}, expect: {towns: [{town: \"V\\xe4xj\\xf6\"}]}}\n",
	"nightly.yaml":    "dag: nightly\ndescription: Växjö\ntasks: {count: {sql: count.sql}}\n",
	"count.sql":       "-- counts\nSELECT count(*) FROM towns WHERE town = 'Växjö'\n",
}

// A project means the same in UTF-16 and with byte order marks. A file in a code page is named with its line.
func TestEncodingsOfAProject(t *testing.T) {
	t.Parallel()
	r := newRig(t, node.Options{})
	r.must(os.Mkdir(r.path("p"), 0o700))
	outcome := func(encode func(name, text string) string) (all string) {
		for name, text := range accentedProject {
			r.write("p/"+name, encode(name, text))
		}
		for _, command := range []string{"check", "test"} {
			out, said, err := r.weir(command, r.path("p"))
			all += fmt.Sprintln(out, said, err)
		}
		return all
	}
	plain := outcome(func(_, text string) string { return text })
	if strings.Count(plain, "<nil>") != 2 || !strings.Contains(plain, "ok    kept") {
		t.Fatal(plain)
	}
	for _, e := range []encoding.Encoding{unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)} {
		if got := outcome(func(_, text string) string { return must(e.NewEncoder().String(text)) }); got != plain {
			t.Errorf("%v gives %s, want %s", e, got, plain)
		}
	}
	unmarked := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	got := outcome(func(_, text string) string { return must(unmarked.NewEncoder().String(text)) })
	if !strings.Contains(got, "weir.yaml:1:2: the text has a zero byte") {
		t.Errorf("UTF-16 without a mark gives %s", got)
	}
	for file := range accentedProject {
		got := outcome(func(name, text string) string {
			if name == file {
				return must(charmap.Windows1252.NewEncoder().String(text))
			}
			return text
		})
		if !strings.Contains(got, file+":2:") || !strings.Contains(got, "save the file as UTF-8") {
			t.Errorf("%s in Windows-1252 gives %s", file, got)
		}
	}
}

func TestCodePageOverREST(t *testing.T) {
	t.Parallel()
	r := startRig(t, node.Options{})
	for text, want := range map[string]string{
		accentedProject["copy.yaml"]:                                   "is not UTF-8",
		strings.ReplaceAll(accentedProject["copy.yaml"], "Växjö", "x"): `"name":"copy"`,
	} {
		body := must(json.Marshal(map[string]any{"file": "f.yaml", "text": text, "dry_run": true}))
		body = must(charmap.Windows1252.NewEncoder().Bytes(body))
		w := httptest.NewRecorder()
		r.api.ServeHTTP(w, httptest.NewRequest("POST", "/packs/compile", strings.NewReader(string(body))))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("got %s, want %s", w.Body, want)
		}
	}
}
