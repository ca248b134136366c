package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/pingcap/tidb/pkg/parser/charset"
	"golang.org/x/text/encoding/charmap"
)

// readableCharsets are those of columns whose values can be taken from the log. Columns that are not text have none.
var readableCharsets = []string{"", "utf8mb4", "utf8mb3", "utf8", "ascii", "latin1", "binary"}

// charsets has the character set of each collation id.
type charsets map[uint64]string

func loadCharsets(ctx context.Context, c *session) (charsets, error) {
	all := charsets{}
	// MariaDB has listed the ids of its newer collations only in the second table since version 10.10.
	for _, table := range []string{"collations", "collation_character_set_applicability"} {
		rows, err := c.all(ctx, "SELECT id, character_set_name FROM information_schema."+table+" WHERE id IS NOT NULL")
		if err != nil && !isCode(err, mysql.ER_BAD_FIELD_ERROR) {
			return nil, err
		}
		for _, row := range rows {
			id, err := strconv.ParseUint(row[0], 10, 64)
			if err != nil {
				return nil, err
			}
			all[id] = row[1]
		}
	}
	return all, nil
}

func (c charsets) of(id uint64) string { return cmp.Or(c[id], fmt.Sprintf("of collation %d", id)) }

// statement converts SQL text from a client's character set. known is false if only its ASCII characters are right.
func (c charsets) statement(sql []byte, collation uint64) (text string, known bool) {
	name := c[collation]
	if isASCII(sql) || slices.Contains(readableCharsets, name) {
		return string(toUTF8(name, sql)), true
	}
	aliases := map[string]string{"cp932": "sjis", "euckr": "euc-kr", "ujis": "euc-jp", "eucjpms": "euc-jp", "koi8r": "koi8-r", "koi8u": "koi8-u"}
	if encoding, _ := charset.Lookup(cmp.Or(aliases[name], name)); encoding != nil {
		if converted, err := encoding.NewDecoder().Bytes(sql); err == nil {
			return string(converted), true
		}
	}
	return string(toUTF8("latin1", sql)), false
}

func isASCII(b []byte) bool {
	return !slices.ContainsFunc(b, func(c byte) bool { return c >= utf8.RuneSelf })
}

// toUTF8 converts text in one of the readable character sets as the server does.
func toUTF8(name string, b []byte) []byte {
	if name != "latin1" && name != "ascii" || isASCII(b) {
		return b
	}
	out := make([]byte, 0, 2*len(b))
	for _, c := range b {
		r := charmap.Windows1252.DecodeByte(c)
		switch {
		case name == "ascii" && c >= utf8.RuneSelf:
			r = '?'
		case r == utf8.RuneError: // MySQL's latin1 keeps the five bytes that Windows-1252 does not define
			r = rune(c)
		}
		out = utf8.AppendRune(out, r)
	}
	return out
}
