package web

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/sourcefile"
)

// decodeText returns the JSON of a request in UTF-8. It refuses a file or a statement with the bytes of a code page,
// which package json would replace silently: 'K?ln' then matches no row.
func decodeText(body []byte) ([]byte, error) {
	body, err := sourcefile.Decode("the request", body, sourcefile.Other)
	if err != nil || utf8.Valid(body) {
		return body, err
	}
	var in struct {
		File, Path                  string
		Text, Statement, Statements rawString
	}
	_ = json.Unmarshal(body, &in) // the caller reports what does not fit its own type
	name, language := "statement", sourcefile.SQL
	if file := cmp.Or(in.File, in.Path); file != "" {
		name = file
		if sourcefile.LanguageOf(file) != sourcefile.SQL {
			language = sourcefile.YAML
		}
	}
	_, err = sourcefile.Decode(name, []byte(cmp.Or(in.Text, in.Statement, in.Statements)), language)
	return body, err
}

// A rawString is a JSON string that keeps the bytes which are not UTF-8.
type rawString string

var jsonEscapes = regexp.MustCompile(`(\\u[0-9a-fA-F]{4}|\\.)+`)

func (s *rawString) UnmarshalJSON(quoted []byte) error {
	inner := strings.TrimSuffix(strings.TrimPrefix(string(quoted), `"`), `"`)
	*s = rawString(jsonEscapes.ReplaceAllStringFunc(inner, func(escapes string) (text string) {
		_ = json.Unmarshal([]byte(`"`+escapes+`"`), &text) // the decoder has checked them
		return text
	}))
	return nil
}
