package erasure

import (
	"bytes"
	"encoding/binary"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/model"
)

// A Finder recognizes the people of an erasure in any spelling, wherever they are. It is independent of the Matcher,
// which decides what is deleted, so that it can show what that has missed. It errs towards finding too much.
//
// A Finder is not safe for concurrent use. Clone makes one for another goroutine.
type Finder struct {
	*needleIndex
	folded []byte
	sums   []uint64 // of the prefixes of the text that is being scanned
}

// A needleIndex has the Needles of all identities. It does not change.
type needleIndex struct {
	secret     *secret
	base       uint64
	prints     []uint64 // a set of fingerprints, as bits
	identities map[digest][]string
	erased     map[string]Matcher // by identity; it knows the spellings that were deleted

	text, binary []span
	smallNumbers bool
}

// A span is a length that some form has.
type span struct {
	bytes int
	power uint64 // base^bytes
}

// Finder returns the finder of an erasure, or nil if an earlier release has begun it or it has finished.
func (l *Ledger) Finder(r *Record) *Finder {
	if r.Needles == nil {
		return nil
	}
	x := &needleIndex{secret: l.secret, base: l.secret.base(), prints: make([]uint64, 1<<printBits/64)}
	x.identities, x.erased = map[digest][]string{}, map[string]Matcher{}
	var textLengths, binaryLengths []int
	for _, identity := range slices.Sorted(maps.Keys(r.Needles)) {
		n := r.Needles[identity]
		for d := range slices.Chunk(n.Hashes, digestBytes) {
			x.identities[digest(d)] = append(x.identities[digest(d)], identity)
		}
		for stored := range slices.Chunk(n.Prints, 4) {
			p := binary.BigEndian.Uint32(stored) % (1 << printBits)
			x.prints[p/64] |= 1 << (p % 64)
		}
		textLengths, binaryLengths = append(textLengths, n.TextLengths...), append(binaryLengths, n.BinaryLengths...)
		x.smallNumbers = x.smallNumbers || n.SmallNumbers
		x.erased[identity] = l.Matcher(r, []model.IdentityColumn{{Identity: identity}})
	}
	x.text, x.binary = spansOf(x.base, textLengths), spansOf(x.base, binaryLengths)
	return &Finder{needleIndex: x}
}

func spansOf(base uint64, lengths []int) (spans []span) {
	slices.Sort(lengths)
	for _, n := range slices.Compact(lengths) {
		s := span{n, 1}
		for range n {
			s.power *= base
		}
		spans = append(spans, s)
	}
	return spans
}

// Clone returns a Finder of the same people.
func (f *Finder) Clone() *Finder { return &Finder{needleIndex: f.needleIndex} }

// HasSmallNumbers reports whether some value would not be recognized in a binary record such as Avro.
func (f *Finder) HasSmallNumbers() bool { return f.smallNumbers }

// lookUp returns the identities that have a form, given its rolling hash.
func (x *needleIndex) lookUp(form []byte, sum uint64) []string {
	p := fingerprint(sum)
	if x.prints[p/64]&(1<<(p%64)) == 0 {
		return nil
	}
	return x.identities[x.secret.hash(form)]
}

// Value reports each identity of which a cell is a value. Otherwise it searches the cell as Words does.
func (f *Finder) Value(cell []byte, report func(model.Match)) {
	if !f.whole(cell, report) {
		f.Words(cell, report)
	}
}

// Number is like Value for a number, of whose digits no part counts.
func (f *Finder) Number(text []byte, report func(model.Match)) { f.whole(text, report) }

func (f *Finder) whole(cell []byte, report func(model.Match)) bool {
	trimmed := bytes.TrimSpace(cell)
	form := trimmed
	if mayBeOddInteger(trimmed) {
		form = plainInteger(trimmed)
	}
	f.folded = fold(f.folded[:0], form)
	identities := f.lookUp(f.folded, polynomial(f.base, f.folded))
	for _, identity := range identities {
		// The differences have the names that an identity's key ignore takes.
		var differences []string
		erased := f.erased[identity]
		if len(trimmed) < len(cell) && !erased.Equals(string(cell)) {
			differences = append(differences, "blanks")
		}
		switch {
		case erased.Equals(string(cell)), erased.Equals(string(trimmed)):
		case number.Match(trimmed):
			differences = append(differences, "type")
		default:
			differences = append(differences, "case")
		}
		report(model.Match{Identity: identity, Spelling: strings.Join(differences, ",")})
	}
	return identities != nil
}

// mayBeOddInteger is a quick test for texts such as 042, +42, 42.0 and 4.2e1. It spares most numbers the slow one.
func mayBeOddInteger(text []byte) bool {
	if len(text) < 2 || !strings.Contains("+-.0123456789", string(text[:1])) {
		return false
	}
	_, fraction, hasPoint := bytes.Cut(text, []byte("."))
	if bytes.ContainsAny(text, "eE") {
		return true
	}
	if hasPoint {
		return len(bytes.TrimLeft(fraction, "0")) == 0
	}
	return text[0] == '0' || text[0] == '+' || text[0] == '-'
}

var percentEscapes = regexp.MustCompile(`(%[0-9a-fA-F]{2})+`)

// Words reports the values that occur in a text as whole words, also with the escapes of JSON, SQL or URLs.
func (f *Finder) Words(text []byte, report func(model.Match)) {
	// A record within a dead letter within a log line is escaped several times.
	const maxEscapes = 4
	for range maxEscapes {
		f.folded = fold(f.folded[:0], text)
		if f.scan(f.folded, f.text, true, report) || !bytes.ContainsAny(text, `\%'`) {
			return
		}
		plain := percentEscapes.ReplaceAllFunc(escapes.ReplaceAllFunc(text, unescape), unescapePercent)
		if bytes.Equal(plain, text) {
			return
		}
		text = plain
	}
}

func unescapePercent(escape []byte) []byte {
	text, _ := url.PathUnescape(string(escape)) // the pattern admits only valid escapes
	return []byte(text)
}

// Packed reports the values in binary data, such as a row of state. The strings of a packed row have nothing between
// them, so a part of a longer word counts too.
func (f *Finder) Packed(data []byte, report func(model.Match)) {
	f.scan(data, f.binary, false, report)
	f.folded = fold(f.folded[:0], data)
	if !f.scan(f.folded, f.text, false, report) && bytes.ContainsAny(data, `\%`) {
		f.Words(data, report)
	}
}

// Key is like Packed for the key of a row of state. There a string of SQL lies between the bytes 1 and 0 0. So the
// key c-12 is not taken for the person c-1.
func (f *Finder) Key(key []byte, report func(model.Match)) {
	f.scan(key, f.binary, false, report)
	for len(key) > 0 {
		end := bytes.IndexFunc(key, func(r rune) bool { return r < '\t' })
		if end < 0 {
			end = len(key)
		}
		if end < len(key) && key[end] == 1 {
			text, rest, ok := bytes.Cut(key[end+1:], []byte{0, 0})
			if ok && !bytes.ContainsFunc(text, func(r rune) bool { return r < '\t' }) {
				f.Value(text, report)
				f.scanRun(key[:end], report)
				key = rest
				continue
			}
		}
		f.scanRun(key[:end], report)
		key = key[min(end+1, len(key)):]
	}
}

func (f *Finder) scanRun(text []byte, report func(model.Match)) {
	f.folded = fold(f.folded[:0], text)
	f.scan(f.folded, f.text, false, report)
}

// scan reports the parts of a text that are forms with some lengths, and whether there were any.
func (f *Finder) scan(text []byte, spans []span, wholeWords bool, report func(model.Match)) (found bool) {
	if len(spans) == 0 || len(text) < spans[0].bytes {
		return false
	}
	// The text is taken in overlapping blocks, so that the prefix sums stay in the processor's cache.
	const blockBytes = 4096
	longest := spans[len(spans)-1].bytes
	boundary := func(i int) bool {
		return !wholeWords || i == 0 || i == len(text) || !isAlphanumeric(text[i-1]) || !isAlphanumeric(text[i])
	}
	afterZeros := false // a word begins here, or only its leading zeros are before, as for the 42 in 0042
	for start := 0; start < len(text); start += blockBytes {
		block := text[start:min(start+blockBytes+longest, len(text))]
		sums := append(f.sums[:0], 0)
		for i, c := range block {
			sums = append(sums, (sums[i]+uint64(c))*f.base)
		}
		f.sums = sums
		for from := range min(blockBytes, len(block)) {
			at := start + from
			afterZeros = boundary(at) || afterZeros && text[at-1] == '0' && '0' <= text[at] && text[at] <= '9'
			if !afterZeros {
				continue
			}
			for _, s := range spans {
				to := from + s.bytes
				if to > len(block) {
					break
				}
				if !boundary(start + to) {
					continue
				}
				for _, identity := range f.lookUp(block[from:to], sums[to]-sums[from]*s.power) {
					found = true
					report(model.Match{Identity: identity, Within: true})
				}
			}
		}
	}
	return found
}

// Redact returns a name or a message in which each word or path element that has a value is replaced.
func (f *Finder) Redact(text string) string {
	mentions := func(part string) (found bool) {
		f.Words([]byte(part), func(model.Match) { found = true })
		return found
	}
	text = redactable.ReplaceAllStringFunc(text, func(part string) string {
		if mentions(part) {
			return Placeholder
		}
		return part
	})
	if mentions(text) { // the value has a space or a slash
		return Placeholder
	}
	return text
}

var redactable = regexp.MustCompile(`[^ /]+`)
