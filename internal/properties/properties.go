// Package properties reads the format of java.util.Properties.
//
// Concurrency: it has no state. Durability: none.
package properties

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/charset"
)

var (
	propertyLine = regexp.MustCompile(`^([^=:\s]*)\s*[=:]?\s*(.*)$`)
	javaEscape   = regexp.MustCompile(`\\(u[0-9a-fA-F]{4}|.)`)
)

// A Property is an entry of a file.
type Property struct {
	Name, Value string
	Line        int // on which it starts, from 1
}

// Parse returns the entries of a text in their order.
func Parse(text string) (all []Property) {
	plain, _ := charset.Convert([]byte(text), nil) // a file that was pasted whole has its byte order mark
	lines := strings.Split(string(plain)+"\n", "\n")
	for i := 0; i < len(lines); i++ {
		line, at := strings.TrimSpace(lines[i]), i+1
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		for (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1 { // it ends at the empty last line at the latest
			i++
			line = line[:len(line)-1] + strings.TrimSpace(lines[i])
		}
		m := propertyLine.FindStringSubmatch(line)
		all = append(all, Property{m[1], Unescape(m[2]), at})
	}
	return all
}

// Unescape resolves the backslashes of a value.
func Unescape(text string) string {
	return javaEscape.ReplaceAllStringFunc(text, func(escape string) string {
		if c, _, _, err := strconv.UnquoteChar(escape, 0); err == nil && strings.Contains("tnrfu", escape[1:2]) {
			return string(c)
		}
		return escape[1:]
	})
}
