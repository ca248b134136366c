package erasure

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// This file prepares the search with which an erasure ends. The search must recognize a value in any spelling and
// encoding, but may not have the value. So every form of it is hashed when the erasure begins.

// Needles stand for all forms of the erased values of one identity.
type Needles struct {
	Hashes []byte `json:"hashes"` // as in Keys
	// Prints has a fingerprint of each form, in 4 bytes. It is far cheaper than the hash, and rules out most candidates.
	Prints        []byte `json:"prints"`
	TextLengths   []int  `json:"text_lengths"`
	BinaryLengths []int  `json:"binary_lengths,omitempty"`
	// SmallNumbers says that some value is too short as a varint to be told from other bytes.
	SmallNumbers bool `json:"small_numbers,omitempty"`
}

const (
	printBits = 22
	// minBinaryBytes is the length of the shortest binary form. Three given bytes occur in any few megabytes.
	minBinaryBytes = 4
)

func (s *secret) needlesOf(values []string) (n Needles) {
	var hashes [][]byte
	add := func(form []byte, lengths map[int]bool) {
		d := s.hash(form)
		hashes = append(hashes, d[:])
		n.Prints = binary.BigEndian.AppendUint32(n.Prints, fingerprint(polynomial(s.base(), form)))
		lengths[len(form)] = true
	}
	textLengths, binaryLengths := map[int]bool{}, map[int]bool{}
	for _, value := range values {
		value = strings.TrimSpace(value)
		for _, form := range textForms(value) {
			add(fold(nil, []byte(form)), textLengths)
		}
		for _, form := range binaryForms(value) {
			if len(form) < minBinaryBytes {
				n.SmallNumbers = true
				continue
			}
			add(form, binaryLengths)
		}
	}
	slices.SortFunc(hashes, bytes.Compare)
	n.Hashes = slices.Concat(slices.CompactFunc(hashes, bytes.Equal)...)
	n.TextLengths, n.BinaryLengths = slices.Sorted(maps.Keys(textLengths)), slices.Sorted(maps.Keys(binaryLengths))
	return n
}

// textForms returns the ways to write a value that differ by more than letter case.
func textForms(value string) []string {
	forms := []string{value, norm.NFC.String(value), norm.NFD.String(value), string(plainInteger([]byte(value)))}
	id, isUUID := parseUUID([]byte(value))
	if isUUID {
		forms = append(forms, id.String(), strings.ReplaceAll(id.String(), "-", ""))
	}
	slices.Sort(forms)
	return slices.Compact(forms)
}

// binaryForms returns the encodings of an integer or a UUID in state and in binary records.
func binaryForms(value string) [][]byte {
	id, isUUID := parseUUID([]byte(value))
	if isUUID {
		return [][]byte{id[:]}
	}
	n, err := strconv.ParseInt(string(plainInteger([]byte(value))), 10, 64)
	if err != nil {
		return nil
	}
	slot := binary.LittleEndian.AppendUint64(nil, uint64(n))
	if n >= math.MinInt32 && n <= math.MaxInt32 {
		slot = slot[:4] // the slot of an integer, and the start of that of a long or a decimal
	}
	return [][]byte{
		slot,
		binary.BigEndian.AppendUint64(nil, uint64(n)^1<<63), // a key
		binary.AppendVarint(nil, n),                         // Avro, and the values of state
		binary.AppendUvarint(nil, uint64(n)),                // Protobuf
	}
}

// fold appends a text in one letter case. Bytes that are not UTF-8 stay as they are.
func fold(dst, text []byte) []byte {
	for i := 0; i < len(text); {
		c := text[i]
		if c < utf8.RuneSelf {
			if 'A' <= c && c <= 'Z' {
				c += 'a' - 'A'
			}
			dst = append(dst, c)
			i++
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		switch {
		case size == 1:
			dst = append(dst, c)
		case unicode.ToLower(r) == 'ß': // its upper case has two letters
			dst = append(dst, "ss"...)
		default:
			dst = utf8.AppendRune(dst, unicode.ToLower(unicode.ToUpper(r)))
		}
		i += size
	}
	return dst
}

// base returns the multiplier of polynomial. It is secret, so that fingerprints say no more than hashes do.
func (s *secret) base() uint64 {
	d := s.hash([]byte{0})
	return binary.BigEndian.Uint64(d[:])&^7 | 3 // such a number has the longest period modulo 2^64
}

// polynomial is a rolling hash: that of any part of a text follows from those of two prefixes.
func polynomial(base uint64, text []byte) (sum uint64) {
	for _, c := range text {
		sum = (sum + uint64(c)) * base
	}
	return sum
}

func fingerprint(sum uint64) uint32 { return uint32(sum >> (64 - printBits)) }
