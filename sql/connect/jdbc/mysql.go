package jdbc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

type mySQL struct {
	*client.Conn
	tinyIsBoolean bool // tinyInt1isBit
}

func (db *Database) connectMySQL(ctx context.Context, u *url.URL, p properties) (err error) {
	if zone := cmp.Or(p.take("connectiontimezone"), p.take("servertimezone")); zone != "" {
		if db.zone, err = spark.LocalTimeOf(zone); err != nil {
			return err
		}
	}
	c := mySQL{tinyIsBoolean: !strings.EqualFold(p.take("tinyint1isbit"), "false")}
	user, password := p.take("user"), p.take("password")
	attempts, err := mySQLEncryption(u.Hostname(), p)
	if err := cmp.Or(err, p.refuseRest()); err != nil {
		return err
	}
	address, database := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "3306")), strings.TrimPrefix(u.Path, "/")
	for _, encryption := range attempts {
		attempt := new(client.Conn)
		c.Conn, err = client.ConnectWithContext(ctx, address, user, password, database, 30*time.Second,
			func(c *client.Conn) error {
				attempt = c
				c.SetTLSConfig(encryption)
				return nil
			})
		if err == nil {
			db.connection = c
			return db.Run(ctx, "SET NAMES utf8mb4", "SET autocommit = 1, sql_select_limit = 18446744073709551615")
		}
		// Only a server that has greeted without offering TLS is asked again without it.
		offered := attempt.CapabilityString()
		if offered == "" || slices.Contains(strings.Split(offered, "|"), mysql.CapNames[mysql.CLIENT_SSL]) {
			break
		}
	}
	return err
}

// mySQLEncryption returns the configurations to try, where nil is none. As in Connector/J, only one mode verifies.
func mySQLEncryption(host string, p properties) ([]*tls.Config, error) {
	byFlag := map[string]string{"true": "REQUIRED", "false": "DISABLED"}[strings.ToLower(p.take("usessl"))]
	mode := strings.ToUpper(cmp.Or(p.take("sslmode"), byFlag, "PREFERRED"))
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: mode != "VERIFY_IDENTITY"}
	switch mode {
	case "DISABLED":
		return []*tls.Config{nil}, nil
	case "PREFERRED":
		return []*tls.Config{config, nil}, nil
	case "REQUIRED", "VERIFY_IDENTITY":
		return []*tls.Config{config}, nil
	}
	return nil, fmt.Errorf("sslMode is DISABLED, PREFERRED, REQUIRED or VERIFY_IDENTITY, not %s", mode)
}

func (c mySQL) close() { _ = c.Close() }

func (mySQL) lacksTable(err error) bool {
	e, ok := errors.AsType[*mysql.MyError](err)
	return ok && e.Code == mysql.ER_NO_SUCH_TABLE
}

func (c mySQL) query(ctx context.Context, text string, row func([][]byte) error) (fields []column.Field, err error) {
	defer context.AfterFunc(ctx, c.close)() // The client knows no context.
	var values [][]byte
	var failure error // of row, which the client would wrap
	err = c.ExecuteSelectStreaming(text, new(mysql.Result), func(parsed []mysql.FieldValue) error {
		values = values[:0]
		for i := range parsed {
			switch value := parsed[i].Value().(type) {
			case nil:
				values = append(values, nil)
			case []byte:
				values = append(values, append([]byte{}, value...)) // never nil
			default:
				values = append(values, fmt.Append(nil, value))
			}
		}
		failure = row(values)
		return failure
	}, func(r *mysql.Result) error {
		for _, f := range r.Fields {
			fields = append(fields, column.Col(string(f.Name), c.typeOf(f)))
		}
		return nil
	})
	if err != nil {
		return nil, cmp.Or(failure, ctx.Err(), err)
	}
	return fields, nil
}

// mySQLKinds has the kinds of signed and of unsigned columns, where that differs.
var mySQLKinds = map[uint8][]column.Kind{
	mysql.MYSQL_TYPE_TINY:      {column.KindByte, column.KindShort},
	mysql.MYSQL_TYPE_SHORT:     {column.KindShort, column.KindInteger},
	mysql.MYSQL_TYPE_INT24:     {column.KindInteger},
	mysql.MYSQL_TYPE_LONG:      {column.KindInteger, column.KindLong},
	mysql.MYSQL_TYPE_LONGLONG:  {column.KindLong},
	mysql.MYSQL_TYPE_FLOAT:     {column.KindFloat, column.KindDouble},
	mysql.MYSQL_TYPE_DOUBLE:    {column.KindDouble},
	mysql.MYSQL_TYPE_DATE:      {column.KindDate},
	mysql.MYSQL_TYPE_YEAR:      {column.KindDate},
	mysql.MYSQL_TYPE_DATETIME:  {column.KindTimestampNTZ},
	mysql.MYSQL_TYPE_TIMESTAMP: {column.KindTimestamp},
	mysql.MYSQL_TYPE_TIME:      {column.KindTimestampNTZ},
	mysql.MYSQL_TYPE_JSON:      {column.KindString},
}

func (c mySQL) typeOf(f *mysql.Field) *column.Type {
	const binaryCharset = 63
	switch kinds, unsigned := mySQLKinds[f.Type], f.Flag&mysql.UNSIGNED_FLAG != 0; {
	case f.ColumnLength == 1 && f.Type == mysql.MYSQL_TYPE_BIT,
		f.ColumnLength == 1 && f.Type == mysql.MYSQL_TYPE_TINY && !unsigned && c.tinyIsBoolean:
		return column.Of(column.KindBoolean)
	case f.Type == mysql.MYSQL_TYPE_LONGLONG && unsigned:
		return column.DecimalOf(20, 0)
	case f.Type == mysql.MYSQL_TYPE_NEWDECIMAL:
		digits := int(f.ColumnLength) - int(min(f.Decimal, 1)) // without the point
		if !unsigned {
			digits--
		}
		return boundedDecimal(max(digits, int(f.Decimal), 1), int(f.Decimal))
	case kinds != nil && unsigned:
		return column.Of(kinds[len(kinds)-1])
	case kinds != nil:
		return column.Of(kinds[0])
	case f.Charset == binaryCharset:
		return column.Of(column.KindBinary)
	}
	return column.Of(column.KindString)
}

func (mySQL) decode(to *column.Vector, text []byte, usual func(*column.Vector, []byte) bool) bool {
	if to.Type.Kind == column.KindBoolean { // BIT(1) is a byte. For Connector/J, a number is true if it is -1 or positive.
		if len(text) == 1 && text[0] <= 1 {
			text = []byte{'0' + text[0]}
		} else if n, err := strconv.Atoi(string(text)); err == nil {
			text = strconv.AppendBool(nil, n == -1 || n > 0)
		}
	}
	return usual(to, text)
}
