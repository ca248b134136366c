package savepoints

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/s3"
)

// A server may quote the credentials that it refuses.
func TestSavepointErrorsHideCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>InvalidAccessKeyId</Code><Message>unknown: %s</Message></Error>", r.Header.Get("Authorization"))
	}))
	defer server.Close()
	location := "s3://bucket/path?region=us-east-1&access_key=MARKER1&secret_key=MARKER2&endpoint=" + server.URL
	stores := objstore.Openers{"s3": s3.Open}
	check := func(target string) error { return savepoint.CheckTarget(t.Context(), stores, target) }
	_, openErr := savepoint.Open(t.Context(), stores, nil, location)
	for _, err := range []error{openErr, check(location), check("ftp://me:MARKER@host/x")} {
		if err == nil || strings.Contains(err.Error(), "MARKER") {
			t.Errorf("got %v, want an error without credentials", err)
		}
	}
	const azure = "abfss://box@account.dfs.core.windows.net/path"
	if got := savepoint.Public(azure + "?sas_token=MARKER"); got != azure {
		t.Errorf("Public = %s, want %s", got, azure)
	}
}
