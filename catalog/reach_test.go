package catalog

import "testing"

// The options of a lake go to places in its bucket, and to no other.
func TestReach(t *testing.T) {
	for _, tt := range []struct{ lake, place, want string }{
		{"s3://b/lake?secret_key=k", "s3://b/lake/gold/t", "s3://b/lake/gold/t?secret_key=k"},
		{"s3://b?secret_key=k", "s3a://b/other/t", "s3a://b/other/t?secret_key=k"},
		{"s3://b/lake?secret_key=k", "s3://c/lake/t", "s3://c/lake/t"},
		{"s3://b/lake?secret_key=k", "gs://b/lake/t", "gs://b/lake/t"},
		{"s3://b/lake?secret_key=k", "s3://b/t?endpoint=http://x", "s3://b/t?endpoint=http://x"},
		{"s3://b/lake", "s3://b/lake/t", "s3://b/lake/t"},
		{"what?", "file:/what?/t", "file:/what?/t"},
		{"a?b", "file:/x/y/z", "file:/x/y/z"},
	} {
		if got := Reach(tt.lake, tt.place); got != tt.want {
			t.Errorf("%s of %s: %s, want %s", tt.place, tt.lake, got, tt.want)
		}
	}
}
