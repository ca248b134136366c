package deltalake

import (
	"encoding/json"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/jsonscan"
)

// parseStatistics reads AddFile.Stats; what is not statistics tells nothing.
func parseStatistics(text string) *fileStatistics {
	if st, ok := walkStatistics(text); ok {
		return st
	}
	st := &fileStatistics{}
	if text == "" || json.Unmarshal([]byte(text), st) != nil {
		return &fileStatistics{}
	}
	return st
}

// statKeys are the parts of statistics that hold a value for each column.
var statKeys = [...]string{"minValues", "maxValues", "nullCount"}

const (
	minStats = iota
	maxStats
	nullStats
)

// lookup returns the value of a column in a part of the statistics; nil when it has
// none.
func (st *fileStatistics) lookup(part int, names []string) json.RawMessage {
	if st.walked {
		raw := st.parts[part]
		for _, name := range names {
			raw = memberOf(raw, name)
		}
		return raw
	}
	return dig([...]map[string]json.RawMessage{st.MinValues, st.MaxValues, st.NullCount}[part], names)
}

// walkStatistics finds the parts of statistics without decoding their values, most of which no filter asks for. It
// gives up where encoding/json might read something else: at a key that repeats, differs in letter case or has a value
// of another type.
func walkStatistics(text string) (*fileStatistics, bool) {
	s := jsonscan.Scanner{Src: []byte(text)}
	st := &fileStatistics{walked: true}
	end := s.Members(0, func(name []byte, _, i int) (end int) {
		key, value := string(name), text[i:]
		for part, name := range statKeys {
			if key == name && st.parts[part] == nil && strings.HasPrefix(value, "{") {
				end = s.Skip(i)
				st.parts[part] = s.Src[i:max(i, end)]
				return end
			}
			if strings.EqualFold(key, name) {
				return -1
			}
		}
		isBoolean := strings.HasPrefix(value, "t") || strings.HasPrefix(value, "f")
		switch {
		case key == "numRecords" && st.NumRecords == nil:
			st.NumRecords = new(int64)
			*st.NumRecords, end = scanInteger(&s, i)
			return end
		case strings.EqualFold(key, "numRecords"), strings.EqualFold(key, "tightBounds") && !isBoolean:
			return -1
		}
		return s.Skip(i)
	})
	return st, end == len(text) && utf8.ValidString(text) // memberOf cannot read names that are not UTF-8
}

// memberOf returns the last member with a name in a valid JSON value. It returns nil if the value is not an object, or
// has no such member.
func memberOf(object []byte, name string) (member []byte) {
	s := jsonscan.Scanner{Src: object}
	s.Members(0, func(key []byte, _, i int) int {
		end := s.Skip(i)
		if string(key) == name {
			member = object[i:end:end]
		}
		return end
	})
	return member
}
