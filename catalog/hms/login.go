package hms

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// A caller is who uses a connection.
type caller struct {
	ask    func(ctx context.Context, token string) (catalog.Person, error) // nil: nobody is asked
	from   string
	token  string
	called bool // he has said a token
}

// person returns who it is. A token that is revoked counts no more.
func (c *caller) person(ctx context.Context) (catalog.Person, error) {
	switch {
	case c.ask == nil:
		return catalog.Person{}, nil
	case !c.called:
		return catalog.Person{}, errors.New("this metastore asks who you are: say a token of the cluster as docs/reference/catalog.md has it")
	}
	return c.ask(ctx, c.token)
}

// say takes a token.
func (c *caller) say(token string) { c.token, c.called = token, true }

// Kinds of messages by which Thrift's SASL agrees on who a client is.
const (
	saslStart    = 1
	saslOK       = 2
	saslBad      = 3
	saslComplete = 5
)

// buffered is a connection of which some bytes were read.
type buffered struct {
	net.Conn
	r *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.r.Read(p) }

// transport returns what carries a client's calls. One that begins with SASL says a name and a token
// by its mechanism PLAIN, and sends frames from then on.
func (c *caller) transport(n net.Conn, conf *thrift.TConfiguration) (thrift.TTransport, error) {
	b := buffered{n, bufio.NewReader(n)}
	socket := thrift.NewTSocketFromConnConf(b, conf)
	first, err := b.r.Peek(1)
	if err != nil || first[0] != saslStart {
		return thrift.NewTBufferedTransport(socket, 1<<14), err
	}
	_, mechanism, err := readSASL(b)
	if err != nil {
		return nil, err
	}
	if mechanism != "PLAIN" {
		return nil, refuseSASL(b, fmt.Sprintf("the mechanism is %s, and PLAIN is known here", mechanism))
	}
	status, said, err := readSASL(b)
	if err != nil {
		return nil, err
	}
	parts := strings.Split(said, "\x00") // on whose behalf, name, password
	if status != saslOK && status != saslComplete || len(parts) != 3 {
		return nil, refuseSASL(b, "PLAIN says a name and a password")
	}
	c.say(parts[2])
	return thrift.NewTFramedTransportConf(socket, conf), writeSASL(b, saslComplete, "")
}

// longestSASL bounds what a stranger sends.
const longestSASL = 4096

func readSASL(r io.Reader) (status byte, text string, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, "", err
	}
	n := binary.BigEndian.Uint32(head[1:])
	if n > longestSASL {
		return 0, "", fmt.Errorf("a client says who it is in %d bytes", n)
	}
	body := make([]byte, n)
	_, err = io.ReadFull(r, body)
	return head[0], string(body), err
}

func writeSASL(w io.Writer, status byte, text string) error {
	var b bytes.Buffer
	b.WriteByte(status)
	b.Write(binary.BigEndian.AppendUint32(nil, uint32(len(text))))
	b.WriteString(text)
	_, err := w.Write(b.Bytes())
	return err
}

func refuseSASL(w io.Writer, why string) error {
	return errors.Join(errors.New(why), writeSASL(w, saslBad, why))
}

// tokenPrefix begins the tokens of a cluster.
const tokenPrefix = "weir_"

// setUGI is how clients without SASL say who they are: a name with groups, one of which is the
// token. pyiceberg sends it letter by letter.
func setUGI(r *request) (any, error) {
	name, groups := r.Str(1), r.Strings(2)
	if token := strings.Join(groups, ""); strings.HasPrefix(token, tokenPrefix) {
		r.caller.say(token)
		groups = nil
		if _, err := r.caller.person(r); err != nil {
			return nil, err
		}
	}
	return hive.StringList(append([]string{name}, groups...)), nil
}

// may returns why the caller may not do something in a database, or nil.
func (r *request) may(database string, need catalog.Right) error {
	return r.mayUse(catalog.OnDatabase(database), need)
}

func (r *request) mayUse(on catalog.Object, need catalog.Right) error {
	rights, err := r.Rights(r)
	if err != nil {
		return err
	}
	who, err := r.caller.person(r)
	if err != nil {
		return err
	}
	return rights.Decide(who, on, need)
}

// maySee guards the entry of a table. That has its location and may have statistics, so a grant on columns is too little.
func (r *request) maySee(database, table string) error {
	if r.may(database, catalog.See) == nil {
		return nil
	}
	return r.mayUse(catalog.OnTable(database, table), catalog.Select)
}

// mayChange guards changes to an entry, which need a right on the whole database.
func (r *request) mayChange(e *catalog.Entry, need catalog.Right) error {
	rights, err := r.Rights(r)
	if err := cmp.Or(err, r.may(e.Database, need), r.mayUse(catalog.OnTable(e.Database, e.Name), need)); err != nil {
		return err
	}
	if nested, err := r.InClosedTable(r, rights, e.Database); !nested {
		return err
	}
	return r.may(catalog.Default, need)
}

// mayName refuses a name for a folder that has other grants than the name, unless the caller may read and write there.
// Statements are checked only against the name.
func (r *request) mayName(e catalog.Entry) error {
	if e.Location == "" {
		return nil
	}
	rights, err := r.Rights(r)
	database := r.DatabaseAt(e.Location)
	if err != nil || database == "" ||
		database == catalog.Top(e.Database) && !rights.Names(catalog.OnTable(e.Database, e.Name)) {
		return err
	}
	return cmp.Or(r.may(database, catalog.Select), r.may(database, catalog.Modify))
}
