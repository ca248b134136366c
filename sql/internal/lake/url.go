package lake

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/weirstream/weir/internal/objstore"
)

// neededEscapes removes the escapes of the characters that the path of a URL cannot have otherwise.
var neededEscapes = strings.NewReplacer("%23", "", "%25", "", "%3F", "", "%3f", "")

// WarnOfURL warns if an object store reads a URL as another folder than the one that it spells, as it reads s3://b/x%41
// as s3://b/xA.
func (l *Lake) WarnOfURL(at string) {
	u, err := url.Parse(at)
	if err != nil || u.Scheme == "file" || !strings.Contains(at, "://") || strings.Contains(at, "#") { // opening it reports the error
		return
	}
	written, _, hasOptions := strings.Cut(at, "?")
	var rule string
	switch {
	case hasOptions && len(u.Query()) == 0: // the store refuses options that it does not know
		rule = "? begins the options of a URL: remove the ?, or write it as %3F"
	case strings.Contains(neededEscapes.Replace(strings.TrimPrefix(written, l.Root+"/")), "%"):
		rule = "% begins an escape in a URL: write the escaped character itself, or a percent sign as %25"
	default:
		return
	}
	l.warnOnce(fmt.Sprintf("%s means the folder %q, because %s", objstore.Redact(at), u.Path, rule))
}
