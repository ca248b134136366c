package migrate

import (
	"encoding/json"
	"fmt"
)

// Release 0.1.0 stored the position of a files source as an offset among the bytes of the file. Positions now count its
// text in UTF-8, have the member text, and say whether the file was read to its end. Later releases passed the old
// positions on until they read more of a file, so any checkpoint may have some.

// FilesPosition converts the position of a files source in one file. textOffset returns the offset in the file's text
// of one of its bytes, and is called only for a position that needs it. What is no position is returned as it is.
func FilesPosition(stored []byte, textOffset func(int64) (int64, error)) ([]byte, error) {
	var old struct {
		Next, Size int64
		Text, Done bool
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(stored, &old) != nil || old.Text || old.Next < 0 || old.Next > old.Size ||
		json.Unmarshal(stored, &members) != nil || members == nil {
		return stored, nil
	}
	done := old.Done || old.Next == old.Size
	next, err := textOffset(old.Next)
	switch {
	case err != nil && done: // the offset matters only if the file grows, and this one is gone or no text
		next = old.Next
	case err != nil:
		return nil, err
	}
	members["next"], members["text"] = fmt.Appendf(nil, "%d", next), json.RawMessage("true")
	members["done"] = fmt.Appendf(nil, "%t", done)
	return json.Marshal(members)
}
