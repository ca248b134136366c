// Package charset turns bytes into text. Text is UTF-8, or in the encoding that its byte order mark or the user names.
// Nothing is guessed.
//
// Concurrency: it has no state. Durability: none.
package charset

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/weirstream/weir/internal/jsonscan"
	"github.com/weirstream/weir/internal/yamlfile"
)

// Mark is the byte order mark in UTF-8.
const Mark = "\ufeff"

// marks has UTF-32 first, because its little-endian mark begins with that of UTF-16.
var marks = []struct {
	bytes    string
	encoding encoding.Encoding
}{
	{Mark, nil},
	{"\xff\xfe\x00\x00", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
}

// Of returns the encoding that the mark at the start of some bytes names, and the size of that mark. Without a mark it
// returns named. nil stands for UTF-8.
func Of(head []byte, named encoding.Encoding) (_ encoding.Encoding, mark int) {
	for _, m := range marks {
		if bytes.HasPrefix(head, []byte(m.bytes)) {
			return m.encoding, len(m.bytes)
		}
	}
	return named, 0
}

// Named returns the encoding with a name such as windows-1252, shift_jis or cp850. nil stands for UTF-8.
func Named(name string) (encoding.Encoding, error) {
	if name == "" || strings.EqualFold(name, "utf-8") || strings.EqualFold(name, "utf8") {
		return nil, nil
	}
	if e, err := htmlindex.Get(name); err == nil {
		return e, nil
	}
	for _, n := range []string{name, "IBM" + strings.TrimPrefix(strings.ToLower(name), "cp")} {
		if e, err := ianaindex.IANA.Encoding(n); err == nil && e != nil {
			return e, nil
		}
	}
	return nil, fmt.Errorf("no encoding is called %q: windows-1252, utf-16le, shift_jis and cp850 are some", name)
}

// Convert returns some bytes in UTF-8 without a mark, as Of says. It does not check that they are valid.
func Convert(data []byte, named encoding.Encoding) ([]byte, error) {
	e, mark := Of(data, named)
	if e == nil {
		return data[mark:], nil
	}
	return e.NewDecoder().Bytes(data[mark:])
}

// ReadFile is Decode for the file at a path.
func ReadFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Decode(path, data)
}

// Decode returns the text of a file that a person has written, such as SQL or YAML. The error is yamlfile.Faults. The
// text that comes with it is good enough to tell what kind of file it is, and must not be run.
func Decode(name string, data []byte) ([]byte, error) {
	text, err := Convert(data, nil)
	if err != nil {
		return nil, err
	}
	e, _ := Of(data, nil)
	for i, c := range string(text) {
		var why string
		switch {
		case c == 0:
			why = "the text has a zero byte, as UTF-16 without a byte order mark has"
		case c == utf8.RuneError && e != nil: // the decoder has put it in place of what it could not read
			why = "the text is not in the encoding that its byte order mark names"
		case c == utf8.RuneError && !bytes.HasPrefix(text[i:], []byte(string(c))):
			why = jsonscan.NotUTF8(text[i:])
		default:
			continue
		}
		line := text[bytes.LastIndexByte(text[:i], '\n')+1 : i]
		return text, yamlfile.Faults{{
			File: name, Line: 1 + bytes.Count(text[:i], []byte("\n")), Column: 1 + utf8.RuneCount(line),
			Text: why + ": save the file as UTF-8",
		}}
	}
	return text, nil
}
