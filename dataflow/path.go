package dataflow

import (
	"fmt"
	"regexp"
)

var urlScheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://`)

// CheckLocalPath refuses a URL where a path on the local disk is expected. The operating system would take
// s3://bucket/out for a folder named "s3:". The error names only the scheme, because a URL can hold credentials.
func CheckLocalPath(path string) error {
	switch scheme := urlScheme.FindString(path); scheme {
	case "":
		return nil
	case "file://":
		return fmt.Errorf("a local path is expected, not a URL: leave out %s", scheme)
	default:
		return fmt.Errorf("a local path is expected, not a URL that begins with %s", scheme)
	}
}
