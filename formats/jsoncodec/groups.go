package jsoncodec

import (
	"encoding/json"
	"fmt"
	"regexp"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/jsonscan"
)

// Groups makes JSON of the named groups of a record. One that does not match, or has a group that is not UTF-8,
// comes back as it is, for those who keep what was refused.
func Groups(e *regexp.Regexp, record []byte) ([]byte, error) {
	m := e.FindSubmatchIndex(record)
	if m == nil {
		return record, fmt.Errorf("it does not match %s", e)
	}
	out := map[string]*string{}
	for i, name := range e.SubexpNames() {
		if name == "" {
			continue
		}
		out[name] = nil
		if m[2*i] >= 0 {
			text := string(record[m[2*i]:m[2*i+1]])
			if !utf8.ValidString(text) {
				return record, fmt.Errorf("field %s: %s", name, jsonscan.NotUTF8([]byte(text)))
			}
			out[name] = &text
		}
	}
	return json.Marshal(out)
}
