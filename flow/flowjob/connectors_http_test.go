package flowjob_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// The text of CSV and XML responses gets the declared types, and a request step gets the values of its secrets.
func TestHTTPFlows(t *testing.T) {
	t.Setenv("STOCK_KEY", "sesame")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"/csv": "n,ok\n1,true\n2,\n", "/xml": `<r><p n="3"><ok>false</ok></p></r>`, "/text": "a b",
			"/a b": fmt.Sprint(r.Header.Get("X-Key") == "Key sesame" && r.Header.Get("Authorization") == "Bearer sesame"),
		}[r.URL.Path])
	}))
	defer server.Close()
	const fields, sink = `, fields: {n: long, ok: "boolean?"}}}`, "\nsink: {tally: {}}"
	source := "source: {http: {url: " + server.URL
	newBench(t).run(t, []string{`{"n":1,"ok":true}`, `{"n":2,"ok":null}`, `{"n":3,"ok":false}`, `{"line":"a b","known":"true"}`},
		source+"/csv, format: csv"+fields+sink,
		source+"/xml, format: xml, element: p"+fields+sink,
		source+"/text, format: text}}\nsteps: [{name: r, request: {url: '"+server.URL+
			"/{line}', text: known, bearer: '${env:STOCK_KEY}', headers: {X-Key: 'Key ${env:STOCK_KEY}'}}}]"+sink)
}
