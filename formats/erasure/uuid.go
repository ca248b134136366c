package erasure

import "github.com/google/uuid"

// The lengths of a UUID without and with hyphens.
const (
	bareUUIDBytes = 32
	uuidBytes     = 36
)

// Canonical returns the spelling by which a value is compared. That of a UUID is in lower case and has hyphens.
func Canonical(value string) string {
	if id, ok := parseUUID([]byte(value)); ok {
		return id.String()
	}
	return value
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
