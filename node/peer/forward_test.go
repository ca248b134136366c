package peer

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

// What a job manager could not do since it leads no more is no answer to the question.
func TestAnswerOfOneThatLeft(t *testing.T) {
	for _, tt := range []struct {
		left       bool
		code, want int
	}{{false, 400, 400}, {true, 400, 503}, {true, 200, 200}} {
		w := httptest.NewRecorder()
		a := &leaderResponse{ResponseWriter: w, left: func() bool { return tt.left }}
		a.WriteHeader(tt.code)
		fmt.Fprint(a, `{"errors":["closed"]}`)
		if said := w.Body.String(); w.Code != tt.want || strings.Contains(said, "ask again") != (tt.want == 503) || strings.Count(said, "errors") != 1 {
			t.Errorf("left: %v, refused with %d: the user hears %d %s", tt.left, tt.code, w.Code, said)
		}
	}
}
