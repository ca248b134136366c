package xmlrows

import (
	"io"
	"strings"
	"testing"
)

func TestLines(t *testing.T) {
	for _, tt := range []struct{ name, in, want string }{
		{"members", `<orders xmlns="x"><order id="7"><sku>a &amp; b</sku><n>1</n></order><x/><order><sku/></order></orders>`, `{"id":"7","sku":"a \u0026 b","n":"1"}` + "\n" + `{"sku":""}` + "\n"},
		{"lists", `<o><order><line><n>1</n></line><tag>a</tag><tag>b</tag></order></o>`, `{"line":[{"n":"1"}],"tag":["a","b"]}` + "\n"},
		{"text beside others", `<order><price cur="EUR"> 1.5 </price><!-- x --><![CDATA[<b>]]></order>`, `{"price":{"cur":"EUR","text":"1.5"},"text":"\u003cb\u003e"}` + "\n"},
		{"nothing but text", `<r><order>a</order></r>`, `{"text":"a"}` + "\n"},
		{"another encoding", "<?xml version=\"1.0\" encoding=\"ISO-8859-1\"?><order><a>K\xf6ln</a></order>", `{"a":"Köln"}` + "\n"},
		{"decoded before", `<?xml version="1.0" encoding="ISO-8859-1"?><order><a>Köln</a></order>`, `{"a":"Köln"}` + "\n"},
		{"another format", `{"order": 1}`, "it is not XML"},
		{"nothing", "<orders></orders>", "no element \"order\", only orders"},
		{"broken", "<orders>\n<order></orders>", "broken in line 2"},
		{"deep", strings.Repeat("<order>", 200), "lie in one another"},
	} {
		r, done := Lines(strings.NewReader(tt.in), "order", []string{"line"}, tt.name == "decoded before")
		got, err := io.ReadAll(r)
		done()
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != tt.want && (err == nil || !strings.Contains(string(got), tt.want)) {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}
