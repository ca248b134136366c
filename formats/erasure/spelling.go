package erasure

import (
	"bytes"
	"math/big"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/google/uuid"
	"golang.org/x/text/cases"

	"github.com/weirstream/weir/internal/model"
)

// This file says which spellings are one value. The ledger has hashes of canonical spellings, so a change of these
// rules needs a new format.

// The lengths of a UUID without and with hyphens.
const (
	bareUUIDBytes = 32
	uuidBytes     = 36
)

// Canonical returns the spelling by which a value is compared. That of a UUID is in lower case and has hyphens,
// whatever is ignored.
func Canonical(value string, ignore model.Ignore) string {
	return string(canonical([]byte(value), ignore))
}

// IgnoreOf returns what an identity ignores, according to some columns.
func IgnoreOf(columns []model.IdentityColumn, identity string) model.Ignore {
	for _, c := range columns {
		if c.Identity == identity {
			return c.Ignore
		}
	}
	return model.Ignore{}
}

// canonical does not change its argument, but may return it.
func canonical(value []byte, ignore model.Ignore) []byte {
	if ignore.Blanks {
		value = bytes.TrimSpace(value)
	}
	if id, ok := parseUUID(value); ok { // first, because its digits may look like a number
		return []byte(id.String())
	}
	if ignore.Type {
		value = plainInteger(value)
	}
	if ignore.Case {
		value = foldCase(value)
	}
	return value
}

// foldCase gives a text the same result as its upper and its lower case, also for letters such as ß and the dotless i.
func foldCase(text []byte) []byte {
	if !slices.ContainsFunc(text, func(c byte) bool { return c >= utf8.RuneSelf }) {
		return bytes.ToLower(text)
	}
	return cases.Fold().Bytes(bytes.ToUpper(text))
}

var number = regexp.MustCompile(`^[-+]?[0-9.]{1,80}([eE][-+]?[0-9]{1,2})?$`)

// plainInteger returns 42 for texts such as 042, 42.0 and 4.2e1, and any other text as it is.
func plainInteger(text []byte) []byte {
	trimmed := bytes.TrimSpace(text) // as a cast does
	isDigits := !slices.ContainsFunc(trimmed, func(c byte) bool { return c < '0' || c > '9' })
	if isDigits && len(trimmed) > 0 && trimmed[0] != '0' {
		return trimmed
	}
	if number.Match(trimmed) {
		if n, ok := new(big.Rat).SetString(string(trimmed)); ok && n.IsInt() {
			return n.Num().Append(nil, 10)
		}
	}
	return text
}

// parseUUID accepts 32 hex digits in any case. With the usual hyphens, they may be in braces or follow urn:uuid:.
func parseUUID(text []byte) (id uuid.UUID, ok bool) {
	braced := len(text) == uuidBytes+2 // the library does not check the braces
	if len(text) < bareUUIDBytes || braced && (text[0] != '{' || text[len(text)-1] != '}') {
		return id, false
	}
	id, err := uuid.ParseBytes(text)
	return id, err == nil
}
