package rest

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestEveryViewerRouteHasAView(t *testing.T) {
	var doc struct {
		Paths map[string]struct {
			Get struct {
				Role string `json:"x-role"`
			}
		}
	}
	if err := json.Unmarshal(openapi, &doc); err != nil {
		t.Fatal(err)
	}
	for path, operations := range doc.Paths {
		if _, listed := viewerViews["GET "+path]; listed != (operations.Get.Role == "viewer") {
			t.Errorf("GET %s is for the role %q, and in viewerViews: %v", path, operations.Get.Role, listed)
		}
	}
}

func TestViewsHideWhatIsNotListed(t *testing.T) {
	for _, tt := range []struct{ route, body, want string }{
		{"GET /new", `{"count":3,"text":"row","nested":{"pay":7}}`, `{"count":3}`},
		{"GET /new", `no JSON`, `{"errors":["the request failed: H"]}`},
		{"GET /dags/{dag}/runs/{run}", `{"tasks":[{"task":"a","new":"row","result":7,"reason":"ann/7: paid"}]}`, `{"tasks":[{"reason":"H","result":"H","task":"a"}]}`},
		{"GET /dags/{dag}/runs", `{"runs":[],"next":"manual-7"}`, `{"next":"manual-7","runs":[]}`},
		{"GET /jobs/{id}", `{"reason":"task manager tm1.2: in/0: operator \"pay\": bad row ann","watermark":-9223372036854775808}`,
			`{"reason":"task manager tm1.2: in/0: operator \"pay\": H","watermark":-9223372036854775808}`},
		{"GET /jobs/{id}", `{"params":{"a":"secret:db","b":"pw ${secret:db}","c":"${env:X}"}}`, `{"params":{"a":"secret:db","b":"H","c":"${env:X}"}}`},
		{"GET /connections", `{"connections":[{"root":"s3://b/lake?secret_key=pw"},{"root":"sftp://ann:p/w@host/in"},{"root":"sftp://ann:p?w@host"},{"root":"/data/a@b"}]}`,
			`{"connections":[{"root":"s3://b/lake"},{"root":"sftp://host/in"},{"root":"sftp://"},{"root":"/data/a@b"}]}`},
	} {
		w := httptest.NewRecorder()
		forViewer(tt.route, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, tt.body) })(w, nil)
		if got := strings.ReplaceAll(strings.TrimSpace(w.Body.String()), hidden, "H"); got != tt.want {
			t.Errorf("%s %s:\ngot  %s\nwant %s", tt.route, tt.body, got, tt.want)
		}
	}
	w := httptest.NewRecorder()
	forViewer("GET /history", func(w http.ResponseWriter, _ *http.Request) {
		Refuse(w, http.StatusInternalServerError, errors.New("s3://b?secret_key=pw is down"))
	})(w, nil)
	if w.Code != http.StatusInternalServerError || strings.Contains(w.Body.String(), "pw") {
		t.Errorf("an internal error: %d %s", w.Code, w.Body)
	}
}
