package flowjob_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
)

// A URL is never taken for a local path, and the error does not repeat its credentials.
func TestURLIsNoLocalPath(t *testing.T) {
	const url = `"gs://shop/out?key=hidden"`
	for _, text := range []string{
		"source: {tail: " + url + "}\nsink: {files: out}",
		"source: {files: {path: in, fields: {id: string}}}\nsteps: [{enrich: {by: id, add: {name: string}, file: " + url + "}}]\nsink: {files: out}",
	} {
		f, err := flow.Parse("f.yaml", []byte("flow: f\n"+text))
		if err == nil {
			_, err = f.Build(nil)
		}
		if err == nil || !strings.Contains(err.Error(), "not a URL that begins with gs://") || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s\ngot %v", text, err)
		}
	}
}

// Pages are counted from the number that the URL has.
func TestFirstPageNumber(t *testing.T) {
	for query, want := range map[string]string{"": "1", "?p=0": "0", "?tags=a;b&p=7": "7"} {
		f, err := flow.Parse("f.yaml", []byte("flow: f\nsource: {http: {url: 'https://api.test/"+query+"', items: '$[*]', pages: {number: p}}}\nsink: {files: out}"))
		if err != nil {
			t.Fatal(err)
		}
		job, err := f.Build(nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := job.Graph().Operators[0].Connector.Options["first_page"]; got != want {
			t.Errorf("%q starts at page %q, want %s", query, got, want)
		}
	}
}
