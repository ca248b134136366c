package from

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
)

// A property is a line of a Java properties file.
type property struct {
	key, value string
	line       int
	used       bool
}

// properties reads a Java properties file. Of two lines with one key the later counts.
func (r *reader) properties(text string) (all []*property) {
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n")
	by := map[string]int{}
	for i := 0; i < len(lines); i++ {
		at, line := i+1, strings.TrimLeftFunc(lines[i], unicode.IsSpace)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		for goesOn(line) && i+1 < len(lines) {
			i++
			line = line[:len(line)-1] + strings.TrimLeftFunc(lines[i], unicode.IsSpace)
		}
		key, value := cutKey(line)
		p := &property{key: r.unescape(at, key), value: strings.TrimSpace(r.unescape(at, value)), line: at}
		if k, ok := by[p.key]; ok {
			r.note(all[k].line, "%s is given again in line %d, which counts", p.key, at)
			all[k] = p
			continue
		}
		by[p.key] = len(all)
		all = append(all, p)
	}
	return all
}

// goesOn tells whether the next line belongs to this one.
func goesOn(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

// cutKey cuts a line at the first =, : or space that is not escaped.
func cutKey(line string) (key, value string) {
	i := 0
	for i < len(line) && !strings.ContainsRune("=: \t\f", rune(line[i])) {
		if line[i] == '\\' {
			i++
		}
		i++
	}
	i = min(i, len(line))
	value = strings.TrimLeft(line[i:], " \t\f")
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = value[1:]
	}
	return line[:i], strings.TrimLeft(value, " \t\f")
}

func (r *reader) unescape(at int, text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' || i+1 == len(text) {
			b.WriteByte(text[i])
			continue
		}
		i++
		switch c := text[i]; c {
		case 't', 'n', 'r', 'f':
			b.WriteByte(map[byte]byte{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f'}[c])
		case 'u':
			code, err := strconv.ParseUint(text[min(i+1, len(text)):min(i+5, len(text))], 16, 16)
			if err != nil {
				r.fault(at, `\u wants four hexadecimal digits`)
				return text
			}
			c := rune(code)
			i += 4
			if low, ok := strings.CutPrefix(text[min(i+1, len(text)):], `\u`); ok && utf16.IsSurrogate(c) && len(low) >= 4 {
				if second, err := strconv.ParseUint(low[:4], 16, 16); err == nil {
					c = utf16.DecodeRune(c, rune(second))
					i += len(`\uDC00`)
				}
			}
			b.WriteRune(c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}
