package flumerpc

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
)

const (
	protocolName = "AvroSourceProtocol"
	protocol     = `{"protocol":"` + protocolName + `","namespace":"org.apache.flume.source.avro","types":[` +
		`{"type":"enum","name":"Status","symbols":["OK","FAILED","UNKNOWN"]},` +
		`{"type":"record","name":"AvroFlumeEvent","fields":[{"name":"headers","type":{"type":"map","values":"string"}},{"name":"body","type":"bytes"}]}],` +
		`"messages":{"append":{"request":[{"name":"event","type":"AvroFlumeEvent"}],"response":"Status"},` +
		`"appendBatch":{"request":[{"name":"events","type":{"type":"array","items":"AvroFlumeEvent"}}],"response":"Status"}}}`

	// flumeHash identifies Flume's text of the same protocol, which also has a comment.
	flumeHash = "\x86\xaa\xda\xe2\xc4\x54\x74\xc0\xfe\x93\xff\xd0\xf2\x35\x0a\x65"
)

var ownHash = md5.Sum([]byte(protocol))

// The symbols of Avro's HandshakeMatch and of Flume's Status.
const (
	matchBoth, matchClient, matchNone = 0, 1, 2
	statusOK, statusFailed            = 0, 1
)

// Encoded values of one byte.
const (
	emptyMap         = 0
	null, notNull    = 0, 2 // the branches of a union
	noError, isError = 0, 1
	systemError      = 0 // the first branch of a call's errors, a string
)

func knownHash(hash []byte) bool {
	return string(hash) == flumeHash || string(hash) == string(ownHash[:])
}

func checkProtocol(text []byte) error {
	var p struct {
		Protocol string `json:"protocol"`
	}
	if err := json.Unmarshal(text, &p); err != nil || p.Protocol != protocolName {
		return fmt.Errorf("the peer speaks the Avro protocol %.80q, not Flume's %s", p.Protocol, protocolName)
	}
	return nil
}

// A Session is the server's side of one connection. It does no I/O. The zero value expects a handshake.
type Session struct{ connected bool }

// Respond answers a request. It passes all events of a valid call to store, each encoded, and answers OK only if that
// returns true. After an error the caller sends the response, if there is one, and closes the connection.
func (s *Session) Respond(request []byte, store func(events [][]byte) bool) (response []byte, err error) {
	d := &decoder{rest: request}
	if !s.connected {
		response, err = s.handshake(d)
		if !s.connected {
			return response, err
		}
	}
	d.pairs(nil)
	var events [][]byte
	event := func() {
		from := d.rest
		d.event(nil)
		events = append(events, from[:len(from)-len(d.rest)])
	}
	switch name := string(d.bytes()); name {
	case "": // only a handshake
		return response, d.err
	case "append":
		event()
	case "appendBatch":
		d.items("events in one batch", MaxEvents, event)
	default:
		d.fail(fmt.Errorf("unknown call %.80q: want append or appendBatch", name))
	}
	if err := d.finish(); err != nil {
		return appendBytes(append(response, emptyMap, isError, systemError), err.Error()), err
	}
	status := int64(statusFailed)
	if store(events) {
		status = statusOK
	}
	return binary.AppendVarint(append(response, emptyMap, noError), status), nil
}

func (s *Session) handshake(d *decoder) ([]byte, error) {
	known := knownHash(d.fixed(md5.Size))
	if d.flag() {
		if err := checkProtocol(d.bytes()); err != nil {
			return nil, err
		}
		known = true
	}
	guess := d.fixed(md5.Size)
	if d.flag() {
		d.pairs(nil)
	}
	if d.err != nil {
		return nil, fmt.Errorf("invalid handshake: %w", d.err)
	}
	s.connected = known
	match := int64(matchClient)
	switch {
	case !known: // the client repeats its request with the text of its protocol
		match = matchNone
	case knownHash(guess):
		return []byte{matchBoth, null, null, null}, nil
	}
	out := appendBytes(append(binary.AppendVarint(nil, match), notNull), protocol)
	out = append(append(out, notNull), ownHash[:]...)
	return append(out, null), nil
}
