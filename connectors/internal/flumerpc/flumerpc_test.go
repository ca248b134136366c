package flumerpc

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Recorded between an Avro sink and an Avro source of Flume 1.11: the bodies 1 and 2, each with the header key=value.
const (
	plainRequest = "00000001000000020000003086aadae2c45474c0fe93ffd0f2350a650086aadae2c45474c0fe93ffd0f2350a6502000016617070656e644261746368" +
		"0000001e0402066b65790a76616c756500023102066b65790a76616c756500023200"
	plainResponse  = "000000010000000300000004000000000000000100000000020000"
	deflateRequest = "789c6260606064606060026283b655b71e1d092939f06ff2ff0b9f4cb95219d00580aac4120b0a52f3529c124b9233807ae45898d8b2532bb9ca12734a" +
		"5319980c5178460c00000000ffff"
)

func unhex(t *testing.T, text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// recorded reads a frame from a connection that stays open.
func recorded(t *testing.T, text string) Frame {
	near, far := net.Pipe()
	defer far.Close()
	data := unhex(t, text)
	go func() { _, _ = far.Write(data) }()
	if text == deflateRequest {
		near = Deflate(near)
	}
	f, err := ReadFrame(near, 100, nil)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestAnswersAsFlumeDoes(t *testing.T) {
	headers := map[string]string{"key": "value"}
	want := [][]byte{AppendEvent(nil, headers, []byte("1")), AppendEvent(nil, headers, []byte("2"))}
	for _, request := range []string{plainRequest, deflateRequest} {
		var got [][]byte
		response, err := new(Session).Respond(recorded(t, request).Data, func(events [][]byte) bool { got = events; return true })
		if err != nil || !reflect.DeepEqual(got, want) || !bytes.Equal(response, recorded(t, plainResponse).Data) {
			t.Errorf("got events %q, response %x, error %v", got, response, err)
		}
	}
}

// A client with an unknown hash is asked for its protocol, and only its repeated call is stored.
func TestHandshakeInTwoRounds(t *testing.T) {
	var s Session
	hash, stored := make([]byte, 16), 0
	call := AppendEvent(appendBytes([]byte{null, emptyMap}, "append"), nil, []byte("x"))
	for round, text := range [][]byte{{null}, appendBytes([]byte{notNull}, protocol)} {
		response, err := s.Respond(slices.Concat(hash, text, hash, call), func(events [][]byte) bool { stored += len(events); return true })
		d := &decoder{rest: response}
		readHandshake(d)
		if status := readStatus(d); err != nil || stored != round || (status == nil) != (round == 1) {
			t.Errorf("round %d: %d events, status %v, error %v", round, stored, status, err)
		}
	}
}

// Nothing of an invalid request is stored.
func TestInvalidRequests(t *testing.T) {
	valid := recorded(t, plainRequest).Data
	refuses := func(request []byte, want string) {
		_, err := new(Session).Respond(request, func([][]byte) bool { t.Errorf("stored %x", request); return true })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%x: got %v, want %q", request, err, want)
		}
	}
	for n := range valid {
		refuses(valid[:n], "ends within")
	}
	refuses(slices.Concat(valid, []byte{0}), "1 bytes follow")
	refuses(bytes.Replace(valid, []byte("append"), []byte("delete"), 1), "unknown call")
	refuses(binary.AppendVarint(slices.Clone(valid[:48]), MaxEvents+1), "more than 100000 events")
	refuses(appendBytes(append(make([]byte, 16), notNull), `{"protocol":"Mail"}`), `protocol "Mail"`)
}

func TestInvalidFrames(t *testing.T) {
	valid := unhex(t, plainRequest)
	if _, err := ReadFrame(bytes.NewReader(valid), 77, nil); !errors.Is(err, ErrTooLarge) {
		t.Errorf("78 bytes: got %v", err)
	}
	if _, err := ReadFrame(bytes.NewReader(valid[:70]), 78, nil); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("truncated: got %v", err)
	}
	if _, err := ReadFrame(strings.NewReader("GET / HTTP/1.1\r\n"), 78, nil); err == nil || !strings.Contains(err.Error(), "check the port") {
		t.Errorf("HTTP: got %v", err)
	}
}
