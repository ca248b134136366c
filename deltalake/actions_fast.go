package deltalake

import (
	"bytes"
	"strconv"

	"github.com/weirstream/weir/internal/jsonscan"
)

// A lineReader reads the most common line of a log, an add action with only the usual fields, several times as fast as
// encoding/json. It gives up on any other line, which encoding/json then reads. What it does read is what encoding/json
// would.
type lineReader struct{ json jsonscan.Scanner }

const addHead = `{"add":`

// add returns the file that a line adds, or nil if the line has another shape.
func (r *lineReader) add(line []byte) *AddFile {
	if !bytes.HasPrefix(line, []byte(addHead)) {
		return nil
	}
	r.json.Src = line
	a, seen := &AddFile{}, 0
	end := r.json.Members(len(addHead), func(name []byte, _, i int) (end int) {
		field := 0
		switch string(name) {
		case "path":
			a.Path, end = r.text(i)
			field = 1
		case "partitionValues":
			a.PartitionValues, end = r.texts(i)
			field = 2
		case "size":
			a.Size, end = scanInteger(&r.json, i)
			field = 4
		case "modificationTime":
			a.ModificationTime, end = scanInteger(&r.json, i)
			field = 8
		case "dataChange":
			a.DataChange = bytes.HasPrefix(line[i:], []byte("true"))
			end = r.json.Literal(i, strconv.FormatBool(a.DataChange))
			field = 16
		case "stats":
			a.Stats, end = r.text(i)
			field = 32
		}
		if field == 0 || seen&field != 0 { // encoding/json merges a map that occurs twice
			return -1
		}
		seen |= field
		return end
	})
	if end < 0 || string(line[end:]) != "}" {
		return nil
	}
	return a
}

func (r *lineReader) text(i int) (text string, end int) {
	s, end := r.json.String(i, "a string")
	return string(s), end
}

// texts reads an object of strings and nulls.
func (r *lineReader) texts(i int) (m map[string]*string, end int) {
	m = map[string]*string{}
	return m, r.json.Members(i, func(name []byte, _, i int) int {
		key := string(name)
		if bytes.HasPrefix(r.json.Src[i:], []byte("null")) {
			m[key] = nil
			return i + len("null")
		}
		value, end := r.text(i)
		m[key] = &value
		return end
	})
}

// scanInteger reads the number at i. end is -1 unless that is an integer of 64 bits.
func scanInteger(s *jsonscan.Scanner, i int) (n int64, end int) {
	end = s.Number(i)
	n, err := strconv.ParseInt(string(s.Src[i:max(i, end)]), 10, 64)
	if err != nil {
		return 0, -1
	}
	return n, end
}
