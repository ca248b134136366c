package control

import (
	"encoding/json"
	"strings"
)

// fromReleased fills in the fields that released versions do not send, from the sentences that they send instead.
// body is the message as it arrived: one that has the field is left as it is, whatever its text says.
//
// The sentences are those of programs that already exist, so they must not follow today's wording. The fields need
// no protocol version, because older receivers ignore them.
func fromReleased(m Message, body []byte) Message {
	lacks := func(field string) bool {
		var fields map[string]json.RawMessage
		return json.Unmarshal(body, &fields) == nil && fields[field] == nil
	}
	switch m := m.(type) {
	case Declined:
		if strings.Contains(m.Reason, "the part of an earlier epoch is still being made") && lacks("still_open") {
			m.StillOpen = true
		}
		return m
	case Committed:
		// "instead of a and b rows go to c, ..."
		if names, ok := strings.CutPrefix(m.Result, "instead of "); ok && lacks("bypassed") {
			names, _, _ = strings.Cut(names, " rows ")
			m.Bypassed = 1 + strings.Count(names, " and ")
		}
		return m
	}
	return m
}
