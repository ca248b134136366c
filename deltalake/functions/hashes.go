package functions

import (
	"crypto/md5"  //nolint:gosec // what others made with it is compared
	"crypto/sha1" //nolint:gosec // the same
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"net/url"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/weirstream/weir/deltalake/column"
)

func (s set) hashes() {
	digest := func(names string, sum func(b []byte) []byte) {
		s.add(names, "s", text, func(a []column.Scalar) (column.Scalar, error) {
			return column.TextOf(hex.EncodeToString(sum([]byte(a[0].Str)))), nil
		})
	}
	sha := func(b []byte) []byte { h := sha256.Sum256(b); return h[:] }
	digest("md5", func(b []byte) []byte { h := md5.Sum(b); return h[:] })       //nolint:gosec // see above
	digest("sha1 sha", func(b []byte) []byte { h := sha1.Sum(b); return h[:] }) //nolint:gosec // see above
	digest("sha256", sha)
	bits := map[int64]func(b []byte) []byte{
		0: sha, 256: sha,
		224: func(b []byte) []byte { h := sha256.Sum224(b); return h[:] },
		384: func(b []byte) []byte { h := sha512.Sum384(b); return h[:] },
		512: func(b []byte) []byte { h := sha512.Sum512(b); return h[:] },
	}
	s.add("sha2", "si", text, func(a []column.Scalar) (column.Scalar, error) {
		sum := bits[a[1].Int]
		if sum == nil {
			return a[0], fmt.Errorf("there is none of %d bits: want 224, 256, 384 or 512", a[1].Int)
		}
		return column.TextOf(hex.EncodeToString(sum([]byte(a[0].Str)))), nil
	})
	s.add("crc32", "s", long, func(a []column.Scalar) (column.Scalar, error) {
		return ofInt(int64(crc32.ChecksumIEEE([]byte(a[0].Str)))), nil
	})
	s.withNulls("xxhash64", 1, 64, long, func(a []column.Scalar) (column.Scalar, error) {
		sum := uint64(42) // where Spark begins
		for _, x := range a {
			switch x.Kind {
			case column.NullScalar:
			case column.TextScalar:
				d := xxhash.NewWithSeed(sum)
				d.WriteString(x.Str) //nolint:errcheck // it returns none
				sum = d.Sum64()
			default:
				return x, fmt.Errorf("xxhash64: the hash of a number depends on its type: write cast(... as string), not %s", x.Text())
			}
		}
		return ofInt(int64(sum)), nil
	})
	s.add("base64", "s", text, func(a []column.Scalar) (column.Scalar, error) {
		t := base64.StdEncoding.EncodeToString([]byte(a[0].Str))
		var lines []string
		for ; len(t) > 76; t = t[76:] { // as in mails, and in Spark
			lines = append(lines, t[:76])
		}
		return column.TextOf(strings.Join(append(lines, t), "\r\n")), nil
	})
	s.add("unbase64", "s", binary, func(a []column.Scalar) (column.Scalar, error) {
		raw, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(a[0].Str, "=\r\n"))
		if err != nil {
			return a[0], fmt.Errorf("the text is no base64: %w", err)
		}
		return column.TextOf(string(raw)), nil
	})
	s.add("url_encode", "s", text, func(a []column.Scalar) (column.Scalar, error) {
		t := url.QueryEscape(a[0].Str)
		return column.TextOf(strings.NewReplacer("%2A", "*", "~", "%7E").Replace(t)), nil
	})
	s.add("url_decode", "s", text, func(a []column.Scalar) (column.Scalar, error) {
		t, err := url.QueryUnescape(a[0].Str)
		return column.TextOf(t), err
	})
	s.add("hex", "x", text, func(a []column.Scalar) (column.Scalar, error) {
		if a[0].Kind == column.IntScalar {
			return column.TextOf(fmt.Sprintf("%X", uint64(a[0].Int))), nil
		}
		return column.TextOf(fmt.Sprintf("%X", a[0].Text())), nil
	})
	s.add("unhex", "s", binary, func(a []column.Scalar) (column.Scalar, error) {
		t := a[0].Str
		if len(t)%2 == 1 {
			t = "0" + t
		}
		raw, err := hex.DecodeString(t)
		if err != nil {
			return a[0], errors.New("the text has other signs than hexadecimal digits")
		}
		return column.TextOf(string(raw)), nil
	})
}
