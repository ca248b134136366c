package from

import (
	"bytes"
	"fmt"
	"io"
)

// Limits of a compressed definition. The parser needs about 200 bytes of memory for each value, and there is at
// most one value for each punctuation mark.
const (
	maxUnpackedBytes = 64 << 20
	maxUnpackedMarks = 2_000_000
)

// unpack returns the text of a compressed definition, unless it is too large to parse.
func unpack(compressed io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(compressed, maxUnpackedBytes+1))
	if err != nil {
		return nil, err
	}
	marks := 0
	for _, mark := range []byte(",:[{-?") {
		marks += bytes.Count(text, []byte{mark})
	}
	if len(text) > maxUnpackedBytes || marks > maxUnpackedMarks {
		return nil, fmt.Errorf("it expands to more than %d MiB or about %d values, which is the limit: download the definition of one process group at a time", maxUnpackedBytes>>20, maxUnpackedMarks)
	}
	return text, nil
}
