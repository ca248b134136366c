//go:build !amd64

package jsoncodec

import "math"

func matchLimit(src []byte) int32 { return int32(min(len(src), math.MaxInt32)) }

func match(key *jsonField, records [][]byte, cursors []cursor) valueClass {
	return matchPortable(key, records, cursors)
}
