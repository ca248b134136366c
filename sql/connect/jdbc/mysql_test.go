package jdbc

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// greeting returns the first packet of a MySQL server.
func greeting(offersTLS bool) []byte {
	can := mysql.CLIENT_PROTOCOL_41 | mysql.CLIENT_SECURE_CONNECTION | mysql.CLIENT_PLUGIN_AUTH
	if offersTLS {
		can |= mysql.CLIENT_SSL
	}
	p := []byte("\x0a8.0.0\x00" + "\x01\x00\x00\x00" + "saltsalt\x00") // protocol, version, connection, salt
	p = binary.LittleEndian.AppendUint16(p, uint16(can))
	p = append(p, 45, 2, 0) // collation, status
	p = binary.LittleEndian.AppendUint16(p, uint16(can>>16))
	p = slices.Concat(p, []byte{21}, make([]byte, 10), []byte("saltsaltsalt\x00mysql_native_password\x00"))
	return append([]byte{byte(len(p)), 0, 0, 0}, p...)
}

// A login goes out in plain text only to a server that offers no TLS, and never after a failed handshake.
func TestMySQLNeverGivesUpTLS(t *testing.T) {
	for _, tt := range []struct {
		options   string
		offersTLS bool
		want      []string // how the client answers each greeting
	}{
		{"", true, []string{"TLS"}},
		{"", false, []string{"nothing", "plain"}},
		{"?sslMode=REQUIRED", false, []string{"nothing"}},
		{"?useSSL=false", true, []string{"plain"}},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		answers := make(chan []string)
		go func() {
			var all []string
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				all = append(all, refuseLogin(c, tt.offersTLS))
			}
			answers <- all
		}()
		_, err = Open(t.Context(), "jdbc:mysql://"+l.Addr().String()+"/shop"+tt.options, nil, nil)
		l.Close()
		if got := <-answers; err == nil || !slices.Equal(got, tt.want) {
			t.Errorf("%q, TLS offered %v: got %v, %v, want %v", tt.options, tt.offersTLS, got, err, tt.want)
		}
	}
}

// refuseLogin greets a client, and returns how that answers. It then sends what is neither TLS nor MySQL's protocol.
func refuseLogin(c net.Conn, offersTLS bool) string {
	defer c.Close()
	var head [8]byte // of the packet, and the client's capabilities
	_, err := c.Write(greeting(offersTLS))
	if err == nil {
		_, err = io.ReadFull(c, head[:])
	}
	if err != nil {
		return "nothing"
	}
	_, _ = c.Write([]byte("no handshake")) // the client may have gone
	_, _ = io.Copy(io.Discard, c)
	if binary.LittleEndian.Uint32(head[4:])&mysql.CLIENT_SSL != 0 {
		return "TLS"
	}
	return "plain"
}
