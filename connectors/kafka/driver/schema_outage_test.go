package driver

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

func TestARefusingRegistryIsReported(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !asked.Swap(true) {
			http.Error(w, `{"error_code": 40301, "message": "the key has expired"}`, http.StatusForbidden)
			return
		}
		fmt.Fprint(w, `{"schema": "\"long\""}`)
	}))
	defer server.Close()
	compile := func(sr.Schema, []transcode.Reference, []byte) (int, error) { return 0, nil }
	cache, err := newSchemaCache(map[string]string{registryURL: server.URL}, sr.TypeAvro, compile)
	if err != nil {
		t.Fatal(err)
	}
	var outcomes []error
	env := spi.Env{Log: slog.New(slog.DiscardHandler)}
	env.Requests = func(_ string, err error) { outcomes = append(outcomes, err) }
	cache.learn(t.Context(), env, clock.Wall(), []byte{0, 0, 0, 0, 7, 2})
	if len(outcomes) != 2 || outcomes[0] == nil || outcomes[1] != nil {
		t.Errorf("got %v, want a failure and a success", outcomes)
	}
}
