package charset

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

// A file gives the text that its author saw, or an error with the line.
func TestDecode(t *testing.T) {
	const query = "SELECT 'Malmö 🙂';\r\n"
	little, big := binary.LittleEndian, binary.BigEndian
	for _, tt := range []struct{ name, data, want, fault string }{
		{"plain", query, query, ""},
		{"a replacement character", "'\ufffd'", "'\ufffd'", ""},
		{"a byte order mark", Mark + query, query, ""},
		{"PowerShell", inUTF16(little, Mark+query), query, ""},
		{"big-endian", inUTF16(big, Mark+query), query, ""},
		{"UTF-32", "\xff\xfe\x00\x00\xf6\x00\x00\x00", "ö", ""},
		{"big-endian UTF-32", "\x00\x00\xfe\xff\x00\x00\x00\xf6", "ö", ""},
		{"UTF-16 without a mark", inUTF16(little, query), "", "f:1:2: the text has a zero byte"},
		{"half a character", inUTF16(little, Mark+"a\nb") + "c", "", "f:2:2: the text is not in the encoding"},
		{"a code page", "--\nSELECT 'Malm\xf6'", "", "f:2:13: the text is not UTF-8: byte 0xf6 would be ö in Windows-1252"},
	} {
		got, err := Decode("f", []byte(tt.data))
		if tt.fault == "" && (err != nil || string(got) != tt.want) {
			t.Errorf("%s: got %q, %v, want %q", tt.name, got, err, tt.want)
		}
		if tt.fault != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.fault)) {
			t.Errorf("%s: got %v, want %s", tt.name, err, tt.fault)
		}
	}
}
