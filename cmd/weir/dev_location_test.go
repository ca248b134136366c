package main

import (
	"testing"

	"github.com/weirstream/weir/cmd/weir/dev/report"
)

// A lake may be a folder or a URL with options; people are not shown the options.
func TestLocation(t *testing.T) {
	for _, tt := range []struct{ lake, at, shown string }{
		{"", "data/lake/gold/t", "lake/gold/t"},
		{"data/other", "data/other/gold/t", "other/gold/t"},
		{"s3://b/lake/", "s3://b/lake/gold/t", "s3://b/lake/gold/t"},
		{"az://c/lake?account_key=hush", "az://c/lake/gold/t?account_key=hush", "az://c/lake/gold/t"},
	} {
		d := report.Data{Dir: "data", Lake: tt.lake}
		at := d.Location("gold/t")
		if shown := d.Shown(at); at != tt.at || shown != tt.shown {
			t.Errorf("lake %q: at %s, shown %s; want %s, %s", tt.lake, at, shown, tt.at, tt.shown)
		}
	}
}
