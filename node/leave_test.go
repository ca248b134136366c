package node

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// refusingAPI answers every request with this body and status 400.
type refusingAPI string

func (body refusingAPI) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(string(body)))}, nil
}

// A task manager that leaves asks again while the leader does not know it yet. The code of the refusal tells that.
func TestLeavingAsksAgainByCode(t *testing.T) {
	for body, again := range map[refusingAPI]bool{
		`{"errors":["in other words"],"code":"not_found"}`:         true,
		`{"errors":["there is no task manager"],"code":"refused"}`: false,
		`{"errors":["there is no room"]}`:                          false,
	} {
		l := drainer{agent: new(agent), api: body, secret: func() string { return "" }}
		done, refusal := l.call(t.Context(), "POST", "/taskmanagers/b/drain", new(struct{}))
		if done || (refusal == nil) != again {
			t.Errorf("%s: done %v, refusal %v", body, done, refusal)
		}
	}
}
