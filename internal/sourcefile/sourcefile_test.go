package sourcefile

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

// A file gives the text that its author saw, or an error with the encoding and the line.
func TestDecode(t *testing.T) {
	const query = "SELECT 'Malmö 🙂';\r\n"
	little, big := binary.LittleEndian, binary.BigEndian
	for _, tt := range []struct{ name, file, data, want, fault string }{
		{"plain", "f.sql", query, query, ""},
		{"a byte order mark", "f.sql", "\ufeff" + query, query, ""},
		{"PowerShell", "f.sql", inUTF16(little, "\ufeff"+query), query, ""},
		{"big-endian", "f.yaml", inUTF16(big, "\ufeffa: ö"), "a: ö", ""},
		{"UTF-16 without a mark", "f.sql", inUTF16(little, query), query, ""},
		{"big-endian without a mark", "requirements.txt", inUTF16(big, "six"), "six", ""},
		{"UTF-32", "f.sql", "\xff\xfe\x00\x00\xf6\x00\x00\x00", "ö", ""},
		{"half a character", "f.sql", inUTF16(little, "\ufeffa\nb") + "c", "", "f.sql:2:2: the text begins as UTF-16"},
		{"a literal", "f.sql", "-- \xe5\nSELECT 'Malm\xf6'", "",
			"f.sql:2:13: the text is not UTF-8: the byte 0xf6 would be ö in Windows-1252"},
		{"a name", "f.sql", "SELECT 1 AS \xe5r", "", "f.sql:1:13: "},
		{"comments", "f.sql", "-- \xe5\nSELECT /* \xe5\xe4 */ 1", "-- \ufffd\nSELECT /* \ufffd\ufffd */ 1", ""},
		{"a comment after Spark's escape", "f.sql", `SELECT 'it\'s' -- ` + "\xe5", `SELECT 'it\'s' -- ` + "\ufffd", ""},
		{"dashes in Spark's literal", "f.sql", `SELECT 'it\'s -- ` + "\xe5'", "", "f.sql:1:18: "},
		{"an open quote", "f.sql", "SELECT '\xe5", "", "f.sql:1:9: "},
		{"a comment in YAML", "f.yaml", "a: 1 # \xe5\n", "a: 1 # \ufffd\n", ""},
		{"a hash in a block", "f.yaml", "# \xe5\na: |\n  x\n  # \xe4\n", "", "f.yaml:4:5: the text is not UTF-8: the byte 0xe4"},
		{"another language", "f.py", "# \xe5", "# \xe5", ""},
	} {
		got, err := Decode(tt.file, []byte(tt.data), LanguageOf(tt.file))
		if tt.fault == "" && (err != nil || string(got) != tt.want) {
			t.Errorf("%s: got %q, %v, want %q", tt.name, got, err, tt.want)
		}
		if tt.fault != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.fault)) {
			t.Errorf("%s: got %v, want %s", tt.name, err, tt.fault)
		}
	}
}
