// Package sourcefile turns the SQL and YAML files that people write into UTF-8 without a byte order mark.
//
// UTF-16 and UTF-32 are converted. A code page such as Windows-1252 is refused, because its bytes do not say which one
// it is, and a wrong guess changes what a literal matches. Only comments may have such bytes.
//
// Concurrency: it has no state. Durability: none.
package sourcefile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	utf16 "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A Language says how comments are written.
type Language int

// The languages.
const (
	Other Language = iota // its reader decides about bytes that are not UTF-8
	SQL
	YAML
)

// LanguageOf returns the language that the extension of a path stands for.
func LanguageOf(path string) Language {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".sql":
		return SQL
	case ".yaml", ".yml":
		return YAML
	}
	return Other
}

// Read is Decode for the file at a path.
func Read(path string, l Language) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Decode(path, data, l)
}

// Decode returns the text of a file. The error is yamlfile.Faults. The text that comes with an error is good enough to
// tell what kind of file it is, and must not be run.
func Decode(name string, data []byte, l Language) ([]byte, error) {
	if wide, called := wideEncoding(data); wide != nil {
		return decodeWide(name, data, wide, called)
	}
	data = bytes.TrimPrefix(data, []byte(byteOrderMark))
	if l == Other || utf8.Valid(data) {
		return data, nil
	}
	// Each invalid byte becomes U+FFFD, as it does in the JSON of a stored job, which is thus found unchanged.
	text := []byte(string(bytes.Runes(data)))
	at := firstInSQL(data)
	if l == YAML {
		at = firstInYAML(data)
	}
	if at < 0 {
		return text, nil
	}
	why := fmt.Sprintf("the text is not UTF-8: the byte %#x", data[at])
	c := charmap.Windows1252.DecodeByte(data[at])
	if unicode.IsGraphic(c) && c != utf8.RuneError {
		why += fmt.Sprintf(" would be %c in Windows-1252", c)
	} else {
		why += " is from another encoding"
	}
	return text, faultAfter(name, data[:at], why+": save the file as UTF-8")
}

const byteOrderMark = "\ufeff"

// wideEncoding recognizes UTF-16 and UTF-32 by their mark, or else by the zeros of a first character in ASCII.
func wideEncoding(data []byte) (_ encoding.Encoding, name string) {
	begins := func(prefix string) bool { return bytes.HasPrefix(data, []byte(prefix)) }
	switch {
	case len(data) < 2:
	case begins("\xff\xfe\x00\x00"):
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), "UTF-32"
	case begins("\x00\x00\xfe\xff"):
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), "UTF-32"
	case begins("\xff\xfe"), data[0] != 0 && data[1] == 0:
		return utf16.UTF16(utf16.LittleEndian, utf16.IgnoreBOM), "UTF-16"
	case begins("\xfe\xff"), data[0] == 0 && data[1] != 0:
		return utf16.UTF16(utf16.BigEndian, utf16.IgnoreBOM), "UTF-16"
	}
	return nil, ""
}

func decodeWide(name string, data []byte, wide encoding.Encoding, called string) ([]byte, error) {
	text, err := wide.NewDecoder().Bytes(data)
	if err != nil {
		return nil, faultAfter(name, nil, fmt.Sprintf("the text is not valid %s: %v", called, err))
	}
	// The decoder replaces what it cannot read, so only the way back shows whether it has.
	again, _ := wide.NewEncoder().Bytes(text)
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	if bytes.Equal(again, data) {
		return text, nil
	}
	before, _, _ := bytes.Cut(text, []byte(string(utf8.RuneError)))
	return text, faultAfter(name, before, "the text begins as "+called+", but is damaged: save the file as UTF-8")
}

func faultAfter(name string, before []byte, text string) error {
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return yamlfile.Faults{{
		File: name, Line: 1 + bytes.Count(before, []byte("\n")), Column: 1 + utf8.RuneCount(line), Text: text,
	}}
}

// invalidBytes returns the offsets of the bytes that are not UTF-8.
func invalidBytes(text string) (offsets []int) {
	for i, c := range text {
		if c == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)) {
			offsets = append(offsets, i)
		}
	}
	return offsets
}

// firstInSQL returns the offset of the first invalid byte outside of comments, or -1. The dialect is not known yet, and
// dialects disagree on where 'it\'s' ends. So each one counts in which all quotes are closed.
func firstInSQL(data []byte) int {
	text, closedInAny := string(data), false
	for _, d := range []syntax.Dialect{syntax.DuckDB, syntax.Spark, syntax.Flink} {
		tokens := slices.Collect(syntax.Tokens(text, d))
		if len(tokens) > 0 && tokens[len(tokens)-1].Kind == syntax.UnclosedToken {
			continue
		}
		closedInAny = true
		for _, t := range tokens {
			if found := invalidBytes(t.Of(text)); found != nil {
				return t.From + found[0]
			}
		}
	}
	if closedInAny {
		return -1
	}
	return invalidBytes(text)[0]
}

// firstInYAML is firstInSQL for YAML. It gives each invalid byte a private character of its own, and looks for those
// in the keys and values.
func firstInYAML(data []byte) int {
	const private, privateCount = 0x100000, 0xfffe
	offsets := invalidBytes(string(data))
	if len(offsets) > privateCount {
		return offsets[0]
	}
	var marked []byte
	from := 0
	for i, at := range offsets {
		marked = utf8.AppendRune(append(marked, data[from:at]...), rune(private+i))
		from = at + 1
	}
	var document yaml.Node
	if yaml.Unmarshal(append(marked, data[from:]...), &document) != nil {
		return offsets[0]
	}
	var find func(n *yaml.Node) int
	find = func(n *yaml.Node) int {
		for _, c := range n.Value {
			if i := int(c - private); i >= 0 && i < len(offsets) {
				return offsets[i]
			}
		}
		for _, child := range n.Content {
			if at := find(child); at >= 0 {
				return at
			}
		}
		return -1
	}
	return find(&document)
}
