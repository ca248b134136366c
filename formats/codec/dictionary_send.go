package codec

import (
	"encoding/binary"
	"hash/maphash"
	"strings"
	"unsafe"
)

// sentTexts is the dictionary of a field at the sender, who alone decides whether there is one.
//
// It has copies of its texts, for a row's may be cut from something large. But a string that comes at the same address
// in a later batch is of a table or a constant: it takes the copy's place, and is found from then on without being read.
type sentTexts struct {
	room int // bytes

	texts     []string  // by number; nil: there is none
	first     []uintptr // by number: the address at which it came first
	byText    []uint16  // numbers, by open addressing
	byAddress []uint16  // likewise; nil until a string has come at the same address again
	bytes     int
	told      int // texts that the receiver has
	rows      int // that were looked up

	rest, rested int      // rows until it is tried again, and how many that were
	list         *[]int64 // numbers of the batch in hand; nil: that goes without
}

const (
	firstSlots = 64
	trialTexts = 1024 // that show whether texts come again at all
	worthRows  = 5    // for each text, of a dictionary that was worth its price when it is full

	// A string that is found by its address keeps alive what it lies in, such as a page of a file or a table that was
	// replaced since. So no dictionary serves more rows.
	mostRows = 1 << 20

	// A field whose dictionary was not worth it goes without for so many rows: twice as many each time.
	leastRest = 64 << 10
	mostRest  = 16 << 20
)

var textSeed = maphash.MakeSeed()

// find looks the strings of a column up, and reports whether they travel by a dictionary. appendTo must follow then.
func (d *sentTexts) find(column strided) bool {
	if d.rest > 0 {
		d.rest -= column.rows
		return false
	}
	if d.rows >= mostRows {
		d.giveUp(d.rows)
		return false
	}
	if d.texts == nil {
		d.texts, d.first, d.byText, d.told = []string{""}, []uintptr{0}, make([]uint16, firstSlots), 1
	}
	d.list = borrowNumbers(column.rows)
	numbers := *d.list
	looked := d.byAddress != nil
	if looked {
		findAddresses(numbers, column, d.byAddress, d.texts)
	} else {
		warmText(column)
	}
	for i, n := range numbers {
		if looked && n >= 0 {
			continue
		}
		if numbers[i] = d.number(*(*string)(column.at(i)), d.rows+i); numbers[i] < 0 {
			numberLists.Put(d.list)
			d.giveUp(d.rows + i)
			return false
		}
	}
	d.rows += column.rows
	return true
}

func addressOf(s string) uintptr { return uintptr(unsafe.Pointer(unsafe.StringData(s))) }

func addressSlot(address uintptr, slots int) int { return int(uint64(address)*odd>>40) & (slots - 1) }

// findAddresses sets the number of each string that is the very one of texts, in the first slot for its address, and -1 for
// others. The loops are short and no branch depends on a row, so the processor waits for the memory of many at once.
//
//go:noinline
func findAddresses(numbers []int64, column strided, byAddress []uint16, texts []string) {
	for i := range numbers {
		numbers[i] = int64(addressSlot(*(*uintptr)(column.at(i)), len(byAddress)))
	}
	for i, slot := range numbers {
		numbers[i] = int64(byAddress[slot])
	}
	warmNumbers(numbers, texts)
	for i, n := range numbers {
		s, known := (*[2]uintptr)(column.at(i)), (*[2]uintptr)(unsafe.Pointer(&texts[n]))
		if (s[0]^known[0])|(s[1]^known[1]) != 0 {
			n = -1
		}
		numbers[i] = n
	}
}

// slotAt returns where the number of the very string s is, or would be.
func (d *sentTexts) slotAt(s string) *uint16 {
	for i := addressSlot(addressOf(s), len(d.byAddress)); ; i++ {
		slot := &d.byAddress[i&(len(d.byAddress)-1)]
		if known := d.texts[*slot]; *slot == 0 || addressOf(known) == addressOf(s) && len(known) == len(s) {
			return slot
		}
	}
}

// number returns that of s, which follows so many rows; -1 if the dictionary is at its end.
func (d *sentTexts) number(s string, rows int) int64 {
	if s == "" {
		return 0
	}
	if d.byAddress != nil {
		if n := *d.slotAt(s); n != 0 {
			return int64(n)
		}
	}
	slot := d.slot(s)
	if n := *slot; n != 0 {
		if int(n) < d.told && d.first[n] == addressOf(s) {
			d.adopt(n, s)
		}
		return int64(n)
	}
	n := len(d.texts)
	// Of values that fill a dictionary, n²/2 in so many come twice among the first n. Here it is less than a quarter of that.
	few := n >= trialTexts && rows-n < n*n/(8*mostTexts)
	if d.bytes += len(s) + textOverhead; d.bytes > d.room || n > mostTexts || few {
		return -1
	}
	d.texts, d.first, *slot = append(d.texts, strings.Clone(s)), append(d.first, addressOf(s)), uint16(n)
	if 2*len(d.texts) > len(d.byText) {
		d.grow()
	}
	return int64(n)
}

// slot returns where the number of s is, or would be.
func (d *sentTexts) slot(s string) *uint16 {
	for i := maphash.String(textSeed, s); ; i++ {
		if slot := &d.byText[i&uint64(len(d.byText)-1)]; *slot == 0 || d.texts[*slot] == s {
			return slot
		}
	}
}

// adopt lets s be found by its address. It is kept alive, so no other text can come to lie there.
func (d *sentTexts) adopt(n uint16, s string) {
	if d.byAddress == nil {
		d.byAddress = make([]uint16, 2*len(d.byText))
	}
	d.texts[n] = s
	*d.slotAt(s) = n
}

func (d *sentTexts) grow() {
	d.byText = make([]uint16, 2*len(d.byText))
	for n := 1; n < len(d.texts); n++ {
		*d.slot(d.texts[n]) = uint16(n)
	}
	adopted := d.byAddress
	d.byAddress = nil
	for _, n := range adopted {
		if n != 0 {
			d.adopt(n, d.texts[n])
		}
	}
}

// giveUp ends a dictionary that has served so many rows. The next one begins at once if it was worth it.
func (d *sentTexts) giveUp(rows int) {
	rest := 0
	if rows < worthRows*len(d.texts) || rows < trialTexts {
		rest = min(max(leastRest, 2*d.rested), mostRest)
	}
	*d = sentTexts{room: d.room, rest: rest, rested: rest}
}

// appendTo appends what a batch with dictionaries has for the field.
func (d *sentTexts) appendTo(dst []byte) []byte {
	if d.list == nil {
		return append(dst, 0)
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(d.told)), uint64(len(d.texts)-d.told))
	for _, s := range d.texts[d.told:] {
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	dst = appendNumbers[int64](dst, stridedOf(*d.list), 0)
	numberLists.Put(d.list)
	d.list, d.told = nil, len(d.texts)
	return dst
}
