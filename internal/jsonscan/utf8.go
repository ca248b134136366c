package jsonscan

import (
	"fmt"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// NotUTF8 says what is wrong with a text that is not UTF-8, and what it may be.
func NotUTF8(text []byte) string {
	i := 0
	for i < len(text) {
		c, size := utf8.DecodeRune(text[i:])
		if c == utf8.RuneError && size == 1 {
			break
		}
		i += size
	}
	if i == len(text) {
		return "the text is UTF-8"
	}
	why := fmt.Sprintf("the text is not UTF-8: byte %#x", text[i])
	if c := charmap.Windows1252.DecodeByte(text[i]); unicode.IsLetter(c) {
		why += fmt.Sprintf(" would be %c in Windows-1252", c)
	}
	return why
}
