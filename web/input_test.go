package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster/token"
)

// Input that would be misread is refused before anything is done.
func TestRequestsThatAreNotUnderstood(t *testing.T) {
	mux := newRouter(&token.Keeper{Book: new(token.Book)}, nil, new(server).operations())
	for _, tt := range []struct{ path, body, want string }{
		{"/tokens", `{"name": "anna", "role": "viewer", "for": "90d"}`, `unknown field \"for\"`},
		{"/jobs", `{"pack": "a"} {"pack": "b"}`, "more than one JSON value"},
		{"/taskmanagers/tm1/drain?anyway=yes", "", `anyway=\"yes\"`},
	} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest("POST", tt.path, strings.NewReader(tt.body)))
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s %s: %d %s", tt.path, tt.body, w.Code, w.Body)
		}
	}
}

func TestUnknownFieldsOfAStopAreRefused(t *testing.T) {
	for body, want := range map[string]string{
		`{"Drain": true, "formatType": "NATIVE", "triggerId": "a"}`: "<nil>",
		`{"drian": true}`: `the field "drian" is unknown`,
	} {
		var q savepointRequest
		if err := q.read(strings.NewReader(body)); fmt.Sprint(err) != want {
			t.Errorf("%s: got %v, want %s", body, err, want)
		}
	}
}
