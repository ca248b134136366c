package web

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster/token"
)

// asViewer returns what a viewer gets of a response, through the view of a route.
func asViewer(route, body string, err error) string {
	op := operation{route: route, role: token.Viewer}
	for _, declared := range new(server).operations() {
		if declared.route == route {
			op = declared
		}
	}
	op.serve = func(w http.ResponseWriter, _ *http.Request, show view) error {
		if err != nil {
			return err
		}
		return respond(w, jsonText, []byte(body), show)
	}
	w := httptest.NewRecorder()
	if err := op.run(w, httptest.NewRequest("GET", "/", nil), token.Caller{Role: token.Viewer}); err != nil {
		err.Write(w)
	}
	return strings.ReplaceAll(strings.TrimSpace(w.Body.String()), hidden, "H")
}

func TestViewsHideWhatIsNotListed(t *testing.T) {
	for _, tt := range []struct{ route, body, want string }{
		{"GET /new", `{"count":3,"text":"row","nested":{"pay":7}}`, `{"count":3}`},
		{"GET /new", `no JSON`, `{"errors":["the request failed: H"],"code":"internal"}`},
		{"GET /dags/{dag}/runs/{run}", `{"tasks":[{"task":"a","new":"row","result":7,"reason":"ann/7: paid"}]}`, `{"tasks":[{"reason":"H","result":"H","task":"a"}]}`},
		{"GET /dags/{dag}/runs", `{"runs":[],"next":"manual-7"}`, `{"next":"manual-7","runs":[]}`},
		{"GET /jobs/{id}", `{"reason":"task manager tm1.2: in/0: operator \"pay\": bad row ann","watermark":-9223372036854775808}`,
			`{"reason":"task manager tm1.2: in/0: operator \"pay\": H","watermark":-9223372036854775808}`},
		{"GET /jobs/{id}", `{"params":{"a":"secret:db","b":"pw ${secret:db}","c":"${env:X}"}}`, `{"params":{"a":"secret:db","b":"H","c":"${env:X}"}}`},
		{"GET /connections", `{"connections":[{"root":"s3://b/lake?secret_key=pw"},{"root":"sftp://ann:p/w@host/in"},{"root":"sftp://ann:p?w@host"},{"root":"/data/a@b"}]}`,
			`{"connections":[{"root":"s3://b/lake"},{"root":"sftp://host/in"},{"root":"sftp://"},{"root":"/data/a@b"}]}`},
	} {
		if got := asViewer(tt.route, tt.body, nil); got != tt.want {
			t.Errorf("%s %s:\ngot  %s\nwant %s", tt.route, tt.body, got, tt.want)
		}
	}
	if got := asViewer("GET /history", "", errors.New("s3://b?secret_key=pw is down")); !strings.Contains(got, `"internal"`) || strings.Contains(got, "pw") {
		t.Errorf("an internal error: %s", got)
	}
}
