package changes

import (
	"encoding/json"
	"slices"
	"unicode/utf8"
)

// storedPart is a Part in a checkpoint. JSON strings cannot hold a binary key, so such a key is in ToBytes.
type storedPart struct {
	Table   string   `json:"table"`
	To      []string `json:"to,omitempty"`
	ToBytes [][]byte `json:"to_bytes,omitempty"`
	Seen    string   `json:"seen"`
}

// MarshalJSON implements json.Marshaler.
func (p Part) MarshalJSON() ([]byte, error) {
	s := storedPart{Table: p.Table, To: p.To, Seen: p.Seen}
	if slices.ContainsFunc(p.To, func(value string) bool { return !utf8.ValidString(value) }) {
		s.To = nil
		for _, value := range p.To {
			s.ToBytes = append(s.ToBytes, []byte(value))
		}
	}
	return json.Marshal(s)
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Part) UnmarshalJSON(text []byte) error {
	var s storedPart
	if err := json.Unmarshal(text, &s); err != nil {
		return err
	}
	*p = Part{Table: s.Table, To: s.To, Seen: s.Seen}
	for _, value := range s.ToBytes {
		p.To = append(p.To, string(value))
	}
	return nil
}
