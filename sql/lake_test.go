package sql

import (
	"testing"

	"github.com/weirstream/weir/sql/internal/lake"
)

// What a catalog names is opened with the options of the lake where they hold.
func TestPlacesOfTheCatalog(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		lake, place, uri string
		inside           bool
	}{
		{"s3://b/lake?endpoint=e", "s3://b/lake/gold/t-1", "s3://b/lake/gold/t-1?endpoint=e", true},
		{"s3://b/lake?endpoint=e", "s3a://b/lake/gold/t-1", "s3a://b/lake/gold/t-1?endpoint=e", true},
		{"s3://b?endpoint=e", "s3://b/gold/t-1", "s3://b/gold/t-1?endpoint=e", true},
		{"s3://b/lake?endpoint=e", "s3://b/lakes/t", "s3://b/lakes/t?endpoint=e", false},
		{"s3://b/lake?endpoint=e", "s3://other/lake/t", "s3://other/lake/t", false},
		{"s3://b/lake?endpoint=e", "s3://b/lake/t?endpoint=f", "s3://b/lake/t?endpoint=f", false},
		{"/data/lake", "file:/data/lake/gold/t-1", "file:/data/lake/gold/t-1", true},
		{"/data/lake", "file:///data/lake/gold/t-1", "file:///data/lake/gold/t-1", true},
		{"/data/lake", "/data/lake/../t", "/data/lake/../t", false},
		{"/data/lake", "s3://data/lake/t", "s3://data/lake/t", false},
	} {
		l, err := lake.Open(tt.lake, false)
		if err != nil {
			t.Fatal(err)
		}
		if uri, inside := l.Reach(tt.place); uri != tt.uri || inside != tt.inside {
			t.Errorf("in %s, %s is reached by %s, inside %t", tt.lake, tt.place, uri, inside)
		}
	}
}
