package deltalake

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

var errVector = errors.New("deltalake: damaged deletion vector")

// encodeVectorFile frames serialized sets as a deletion vector file; offsets are
// where each begins.
func encodeVectorFile(sets [][]byte) (file []byte, offsets []int32) {
	size := 1
	for _, s := range sets {
		size += len(s) + 8
	}
	file = append(make([]byte, 0, size), 1)
	for _, s := range sets {
		offsets = append(offsets, int32(len(file)))
		file = binary.BigEndian.AppendUint32(file, uint32(len(s)))
		file = append(file, s...)
		file = binary.BigEndian.AppendUint32(file, crc32.ChecksumIEEE(s))
	}
	return file, offsets
}

// decodeFramed reads one set of a deletion vector file.
func decodeFramed(b []byte, size int32) ([]byte, error) {
	if len(b) < 8 || size < 0 || int(size) > len(b)-8 || binary.BigEndian.Uint32(b) != uint32(size) {
		return nil, errVector
	}
	data := b[4 : 4+size]
	if binary.BigEndian.Uint32(b[4+size:]) != crc32.ChecksumIEEE(data) {
		return nil, fmt.Errorf("%w: its checksum does not match", errVector)
	}
	return data, nil
}

const z85Digits = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"

// z85Encode writes bytes, padded with zeros to a multiple of four.
func z85Encode(b []byte) string {
	b = append(append([]byte(nil), b...), make([]byte, (4-len(b)%4)%4)...)
	var out []byte
	for ; len(b) > 0; b = b[4:] {
		v := binary.BigEndian.Uint32(b)
		var five [5]byte
		for i := 4; i >= 0; i-- {
			five[i] = z85Digits[v%85]
			v /= 85
		}
		out = append(out, five[:]...)
	}
	return string(out)
}

func z85Decode(s string) ([]byte, error) {
	if len(s)%5 != 0 {
		return nil, errVector
	}
	var table [256]int8
	for i := range table {
		table[i] = -1
	}
	for i := range len(z85Digits) {
		table[z85Digits[i]] = int8(i)
	}
	out := make([]byte, 0, len(s)/5*4)
	for i := 0; i < len(s); i += 5 {
		var v uint64
		for _, c := range []byte(s[i : i+5]) {
			if table[c] < 0 {
				return nil, errVector
			}
			v = v*85 + uint64(table[c])
		}
		if v > 0xffffffff {
			return nil, errVector
		}
		out = binary.BigEndian.AppendUint32(out, uint32(v))
	}
	return out, nil
}
