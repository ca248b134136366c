package driver

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/stream/spi"
)

// Rows arrive once and in order at a server that limits their rate, revokes each token after one use, and lacks one item.
func TestRequestPerRow(t *testing.T) {
	var got []string
	keys := map[string]bool{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch key := r.Header.Get("Idempotency-Key"); {
		case r.URL.Path == "/token":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token":"t%d"}`, len(got))
		case r.Header.Get("Authorization") != fmt.Sprint("Bearer t", len(got)):
			w.WriteHeader(http.StatusUnauthorized)
		case !keys[key]:
			keys[key] = true
			w.WriteHeader(http.StatusTooManyRequests)
		case r.URL.Path == "/items/gone":
			w.WriteHeader(http.StatusNotFound)
		default:
			got = append(got, fmt.Sprintf("%s %s %s %s", r.Method, r.RequestURI, r.Header.Get("Content-Type"), body))
		}
	}))
	defer server.Close()
	o := batchtest.Open[price](t, Sink{}, httpdecl.To(server.URL+"/items/{sku}?c={cents}", httpdecl.URLPerRow(), httpdecl.Method("PATCH"),
		httpdecl.BodyField("sku"), httpdecl.ContentType("text/csv"), httpdecl.OAuth2(server.URL+"/token", "id", "secret")), t.TempDir())
	handles := o.Prepare(price{`a/"b`, 1}, price{"gone", 2}, price{"c?", 3})
	for range 2 { // the second time as after a restart
		err := o.Commit(handles)
		if rejected, ok := errors.AsType[*spi.RowsError](err); !ok || !slices.Equal(rejected.Rows, []int{1}) {
			t.Fatal(err)
		}
	}
	if want := []string{`PATCH /items/a%2F%22b?c=1 text/csv a/"b`, "PATCH /items/c%3F?c=3 text/csv c?"}; !slices.Equal(got, want) || len(keys) != 3 {
		t.Errorf("got %q with %d keys", got, len(keys))
	}
	if _, err := o.Writer.Write(&batchtest.Batch[price]{Values: []price{{SKU: ".."}}}, 0); err == nil {
		t.Error("a row that leads to another path is staged")
	}
}
