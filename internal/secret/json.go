package secret

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

// A placeholder stands for a secret in stored JSON. It decodes to ${secret:NAME}, but its dollar sign is
// written as \u0024. HideJSON never leaves that spelling in data, so data cannot pose as a placeholder.
// The format is in docs/internals/format/raft.md.
const placeholderStart = `\u0024{`

// asNumber is the form of a placeholder that replaces a JSON number.
const asNumber = "|number"

var (
	placeholder = regexp.MustCompile(`^\\u0024\{((?:secret|env):[A-Za-z0-9_][A-Za-z0-9_.-]*)(\|(?:quoted|query|path|number))?\}`)
	jsonScalar  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?[0-9][0-9.eE+-]*`)
)

// HideJSON returns valid JSON with placeholders instead of the secrets that were looked up. RevealJSON
// undoes it.
func (s *Store) HideJSON(raw []byte) []byte {
	s.mu.Lock()
	spellings := spellingsOf(s.known)
	s.mu.Unlock()
	return jsonScalar.ReplaceAllFunc(raw, func(token []byte) []byte {
		var text string
		if json.Unmarshal(token, &text) != nil {
			return hideNumber(token, spellings)
		}
		hidden, found := hideString(text, spellings)
		if !found && !bytes.Contains(token, []byte(placeholderStart)) {
			return token
		}
		return hidden
	})
}

func hideNumber(token []byte, spellings []spelling) []byte {
	for _, x := range spellings {
		if x.form == "" && x.text == string(token) {
			return []byte(`"` + placeholderOf(x.ref, asNumber) + `"`)
		}
	}
	return token
}

// hideString returns text as a JSON string with placeholders.
func hideString(text string, spellings []spelling) (out []byte, found bool) {
	out = append(out, '"')
	copied := 0
	for at := 0; at < len(text); at++ {
		for _, x := range spellings {
			if strings.HasPrefix(text[at:], x.text) {
				out = append(appendEscaped(out, text[copied:at]), placeholderOf(x.ref, x.form)...)
				copied = at + len(x.text)
				at = copied - 1
				break
			}
		}
	}
	return append(appendEscaped(out, text[copied:]), '"'), copied > 0
}

// placeholderOf drops the ? of an optional secret, because one that had a value must not turn empty.
func placeholderOf(ref, form string) string {
	return placeholderStart + strings.TrimSuffix(ref, "?") + form + "}"
}

// appendEscaped appends text as the inside of a JSON string.
func appendEscaped(dst []byte, text string) []byte {
	quoted, _ := json.Marshal(text) //nolint:errcheck // every string has an encoding
	return append(dst, quoted[1:len(quoted)-1]...)
}

// RevealJSON returns JSON with the secrets back in the place of HideJSON's placeholders. Text that only
// looks like a reference stays as it is.
func (s *Store) RevealJSON(raw []byte) ([]byte, error) {
	var out []byte
	for {
		at := bytes.IndexByte(raw, '\\')
		if at < 0 || at == len(raw)-1 {
			return append(out, raw...), nil
		}
		out, raw = append(out, raw[:at]...), raw[at:]
		m := placeholder.FindSubmatch(raw)
		if m == nil {
			out, raw = append(out, raw[:2]...), raw[2:]
			continue
		}
		value, err := s.Reveal(string(m[1]))
		if err != nil {
			return nil, err
		}
		raw = raw[len(m[0]):]
		form := string(m[2])
		if form == asNumber && json.Valid([]byte(value)) && bytes.HasSuffix(out, []byte(`"`)) && bytes.HasPrefix(raw, []byte(`"`)) {
			out, raw = append(out[:len(out)-1], value...), raw[1:]
			continue
		}
		out = appendEscaped(out, spell(value, form))
	}
}
