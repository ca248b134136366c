package driver

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
)

type optionList = []httpdecl.SourceOption

// pollWithRestores reads one poll, and restores the source from its snapshot after every so many rows.
func pollWithRestores[T any](s *stage, state []dataflow.SplitState, every int, how optionList) (rows []T, _ []dataflow.SplitState, err error) {
	for ended := false; !ended; {
		r, err := open[T](s, state, how...)
		if err != nil {
			return rows, nil, err
		}
		some, err := take[T](s, r, every)
		rows, state, ended = append(rows, some...), r.Snapshot(), r.Ended()
		r.Close()
		if err != nil {
			return rows, nil, err
		}
	}
	return rows, state, nil
}

// Each API is its responses by the query and the body of the request. Any other request is an error.
func TestAPIs(t *testing.T) {
	type api = map[string]string
	data, offset := httpdecl.Items("$.data[*]"), httpdecl.Offset("skip", 0)
	list := func(from, n int, rest string) string { return fmt.Sprintf(`{"data":[%s]%s}`, items(from, n), rest) }
	stripe := optionList{data, httpdecl.Cursor("$.data[-1].sku", "starting_after"), httpdecl.HasMore("$.has_more")}
	const query, second = `{"query":"q"}`, `{"query":"q","variables":{"after":"a\"="}}`
	graphQL := optionList{httpdecl.Post("application/json", query), httpdecl.Items("$.data.nodes[*]"),
		httpdecl.Cursor("$.data.pageInfo.endCursor", "$.variables.after"), httpdecl.HasMore("$.data.pageInfo.hasNextPage")}
	nodes := func(from int, cursor string, more bool, rest string) string {
		return fmt.Sprintf(`{"data":{"nodes":[%s],"pageInfo":{"endCursor":%q,"hasNextPage":%t}}%s}`, items(from, 2), cursor, more, rest)
	}
	head := nodes(1, `a"=`, true, "")
	since := func(by httpdecl.Increment, more ...httpdecl.SourceOption) optionList {
		by.Cursor = "$.cents"
		return append(more, data, httpdecl.Incremental(by))
	}
	for _, tt := range []struct {
		name      string
		how       optionList
		api       api
		rows, err string
	}{
		{"Stripe", stripe, api{"": list(1, 2, `,"has_more":true`), "starting_after=A2": list(3, 1, `,"has_more":false`)}, "A1 A2 A3", ""},
		{"flag missing", stripe, api{"": list(1, 2, "")}, "", "correct more"},
		{"capped page size", optionList{data, offset}, api{"skip=0": list(1, 2, ""), "skip=2": list(3, 1, ""), "skip=3": list(4, 1, ""), "skip=4": list(0, 0, "")}, "A1 A2 A3 A4", ""},
		{"total", optionList{data, offset, httpdecl.Total("$.n")}, api{"skip=0": list(1, 2, `,"n":3`), "skip=2": list(3, 1, `,"n":3`)}, "A1 A2 A3", ""},
		{"total from 1", optionList{data, httpdecl.Offset("i", 1), httpdecl.Total("$.n")}, api{"i=1": list(1, 2, `,"n":3`), "i=3": list(3, 1, `,"n":3`)}, "A1 A2 A3", ""},
		{"result window", optionList{data, offset, httpdecl.Total("$.n")}, api{"skip=0": list(1, 1, `,"n":9`), "skip=1": list(0, 0, `,"n":9`)}, "A1", "limit the offset"},
		{"offset ignored", optionList{data, offset}, api{"skip=0": list(1, 1, ""), "skip=1": list(1, 1, ""), "skip=2": list(1, 1, "")}, "A1", "seems to ignore"},
		{"offset in the body", optionList{data, httpdecl.Offset("$.from", 0), httpdecl.Post("", "{}")}, api{`{"from":0}`: list(1, 2, ""), `{"from":2}`: list(0, 0, "")}, "A1 A2", ""},
		{"no body", optionList{data, httpdecl.Offset("$.from", 0)}, nil, "", "body must be a JSON object"},
		{"GraphQL", graphQL, api{query: head, second: nodes(3, "b", false, "")}, "A1 A2 A3 A4", ""},
		{"throttled", graphQL, api{query: head, second: `{"errors":[{"message":"Throttled"}]}`}, "A1 A2", "Throttled"},
		{"partial result", graphQL, api{query: head, second: nodes(3, "b", false, `,"errors":[{}]`)}, "A1 A2", "beside its data"},
		{"variable unused", graphQL, api{query: head, second: head}, "A1 A2", "already sent"},
		{"no end cursor", graphQL, api{query: nodes(1, "", true, "")}, "", "names no next page"},
		{"NDJSON", optionList{httpdecl.NDJSON()}, api{"": items(1, 1) + "\r\n\n" + items(2, 1)}, "A1 A2", ""},
		{"CSV", optionList{httpdecl.CSV(';'), offset}, api{"skip=0": "\ufeffsku;x\r\n\"A;\"\"1\";\r\nA2;\"a\nb\"\r\n", "skip=2": "sku;x\r\n"}, `A;"1 A2`, ""},
		{"ragged CSV", optionList{httpdecl.CSV(',')}, api{"": "sku\nA1,2\n"}, "", "line 2"},
		{"login page", optionList{httpdecl.CSV(',')}, api{"": "<!DOCTYPE html>\n<p>Sign in"}, "", "not in the format csv"},
		{"XML", optionList{httpdecl.XML("p"), httpdecl.Cursor("$.Token", "t"), httpdecl.HasMore("$.IsTruncated")}, api{
			"":    "<?xml version='1.0' encoding='ISO-8859-1'?><r><IsTruncated>true</IsTruncated><Token>x</Token><p sku='\xe9'/><p><sku>A2</sku></p></r>",
			"t=x": "<r><IsTruncated>false</IsTruncated></r>"}, "é A2", ""},
		{"empty XML", optionList{httpdecl.XML("p")}, api{"": "<r page='1'>\n</r>"}, "", ""},
		{"XML error", optionList{httpdecl.XML("p")}, api{"": "<Fault><Code>SlowDown</Code></Fault>"}, "", "SlowDown"},
		{"truncated XML", optionList{httpdecl.XML("p")}, api{"": "<r><p sku='A1'/>"}, "", "not XML"},
		{"cursor in the body", since(httpdecl.Increment{Parameter: "$.f[0].q", Template: "min:{cursor}", Start: "900"}, httpdecl.Post("", `{"f":[{}]}`)),
			api{`{"f":[{"q":"min:900"}]}`: list(8, 3, "")}, "A9 A10", ""},
		{"cursor missing", since(httpdecl.Increment{}), api{"": `{"data":[{"sku":"A1"}]}`}, "", "finds no value"},
		{"cursor of another kind", since(httpdecl.Increment{Start: "2026-01-01"}), api{"": list(1, 1, "")}, "", "mix of times and numbers"},
		{"lookback of another kind", since(httpdecl.Increment{Lookback: "1m"}), api{"": list(1, 1, "")}, "", "does not fit"},
		{"same ID", since(httpdecl.Increment{ID: "$.sku"}), api{"": `{"data":[{"sku":"A1","cents":1,"x":1},{"sku":"A1","cents":1,"x":2}]}`}, "A1", ""},
		{"not ascending", since(httpdecl.Increment{Parameter: "p", Ascending: true}, offset), api{"skip=0": `{"data":[{"cents":2},{"cents":1}]}`}, "", "make the server sort"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newStage(t, func(_ int, w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				_, query, _ := strings.Cut(r.URL.RawQuery, "&")
				response, ok := tt.api[query+string(body)]
				if w.Header().Set("Content-Type", "text/plain"); !ok {
					http.Error(w, query+string(body), http.StatusBadRequest)
				}
				fmt.Fprint(w, response)
			})
			for _, every := range []int{1, all} {
				rows, _, err := pollWithRestores[price](s, nil, every, tt.how)
				var got []string
				for _, row := range rows {
					got = append(got, row.SKU)
				}
				if strings.Join(got, " ") != tt.rows || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
					t.Errorf("got %q and %v, want %q and %q", got, err, tt.rows, tt.err)
				}
			}
		})
	}
}

// A position without the newer members is read, and written again as it was.
func TestReleasedPosition(t *testing.T) {
	const released = `{"tick":1,"page":"https://shop.example/?page=2","later":true,"number":2,"rest":{"tick":1,"url":"u","first":1,"items":["e30="]}}`
	var at position
	if err := json.Unmarshal([]byte(released), &at); err != nil {
		t.Fatal(err)
	}
	if text, err := json.Marshal(at); err != nil || string(text) != released {
		t.Errorf("got %s, %v", text, err)
	}
}
