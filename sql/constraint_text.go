package sql

import "strings"

// deltaText writes a constraint in the dialect of the Delta log, where "a" is a string and a backslash escapes. It
// also returns the parameters in it.
func (s *Session) deltaText(condition string) (out string, params []string, err error) {
	out = rewritten(condition, func(src string, t token) string {
		switch t.kind {
		case name:
			return backticks(t.text)
		case text:
			return literal(strings.ReplaceAll(t.text, `\`, `\\`))
		case param:
			params = append(params, t.text)
		}
		return src[t.from:t.to]
	})
	return out, params, nil
}
