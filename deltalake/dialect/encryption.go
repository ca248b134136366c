package dialect

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

const aesParameters = "data binary, key binary, [mode string = 'GCM'], [padding string = 'DEFAULT']"

func encryptionFunctions() []*function {
	return []*function{{
		names: "aes_encrypt", args: aesParameters + ", [iv binary = ''], [aad binary = '']", returns: binary,
		doc:     "Encrypts with AES in the mode GCM, CBC or ECB, and puts the IV first, which is random by default.",
		example: "left(hex(aes_encrypt('a', repeat('k', 16), 'ECB')), 8)",
		bind: func(c *call) value {
			c.orElse(2, textLiteral("GCM"), textLiteral("DEFAULT"), textLiteral(""), textLiteral(""))
			isECB := c.args[2].isConstant(func(x column.Scalar) bool { return strings.EqualFold(x.Str, "ECB") })
			if !isECB && !c.args[4].isConstant(notEmpty) { // so that each row draws an IV of its own
				c.args = append(c.args, c.as("uuid"))
			}
			return apply(c.name, binary, c.args...)
		},
		kernel: perRow("ssssss?s", binary, aesEncrypt),
	}, {
		names: "aes_decrypt", args: aesParameters + ", [aad binary = '']", returns: binary,
		doc:     "Decrypts the result of aes_encrypt.",
		example: "aes_decrypt(aes_encrypt('a', repeat('k', 16)), repeat('k', 16))",
		bind: func(c *call) value {
			c.orElse(2, textLiteral("GCM"), textLiteral("DEFAULT"), textLiteral(""))
			return apply(c.name, binary, c.args...)
		},
		kernel: perRow("sssss", binary, aesDecrypt),
	}, {
		names: "try_aes_decrypt", args: aesParameters + ", [aad binary = '']", returns: binary,
		doc: "Is aes_decrypt, but null where that fails.", example: "try_aes_decrypt('a', repeat('k', 16))",
		bind: (*call).tried,
	}}
}

// An aesMode is a key in a mode: GCM if it has gcm, ECB if it has no IV, and otherwise CBC.
type aesMode struct {
	block  cipher.Block
	gcm    cipher.AEAD
	ivSize int
}

func aesModeOf(c *expr.Call, aad []byte) (m aesMode, err error) {
	m.block, err = expr.Prepare(c, 1, func(key string) (cipher.Block, error) { return aes.NewCipher([]byte(key)) })
	if err != nil {
		return m, fmt.Errorf("the key has %d bytes, and must have 16, 24 or 32", len(c.Text(1)))
	}
	switch strings.ToUpper(string(c.Text(2)) + "/" + string(c.Text(3))) {
	case "GCM/DEFAULT", "GCM/NONE":
		m.ivSize = 12
		m.gcm, err = cipher.NewGCM(m.block)
		return m, err
	case "CBC/DEFAULT", "CBC/PKCS":
		m.ivSize = aes.BlockSize
	case "ECB/DEFAULT", "ECB/PKCS":
	default:
		return m, errors.New("the mode and the padding are GCM and NONE, CBC and PKCS, or ECB and PKCS")
	}
	if len(aad) > 0 {
		return m, errors.New("only the mode GCM takes additional authenticated data")
	}
	return m, nil
}

func aesEncrypt(c *expr.Call) error {
	m, err := aesModeOf(c, c.Text(5))
	iv := c.Text(4)
	switch {
	case err != nil:
		return err
	case len(iv) == 0:
		iv = make([]byte, m.ivSize)
		rand.Read(iv) //nolint:errcheck // it never fails
	case len(iv) != m.ivSize:
		return fmt.Errorf("the IV has %d bytes, and this mode needs %d", len(iv), m.ivSize)
	}
	c.Out = append(c.Out, iv...)
	if m.gcm != nil {
		return c.SetText(m.gcm.Seal(nil, iv, c.Text(0), c.Text(5)))
	}
	padding := aes.BlockSize - len(c.Text(0))%aes.BlockSize
	data := slices.Concat(c.Text(0), bytes.Repeat([]byte{byte(padding)}, padding))
	if m.ivSize > 0 {
		cipher.NewCBCEncrypter(m.block, iv).CryptBlocks(data, data)
		return c.SetText(data)
	}
	for block := range slices.Chunk(data, aes.BlockSize) {
		m.block.Encrypt(block, block)
	}
	return c.SetText(data)
}

var errDecryption = errors.New("the data was not encrypted with this key and mode; try_aes_decrypt is null there")

func aesDecrypt(c *expr.Call) error {
	m, err := aesModeOf(c, c.Text(4))
	if err != nil || len(c.Text(0)) < m.ivSize {
		return cmp.Or(err, errDecryption)
	}
	iv, data := c.Text(0)[:m.ivSize], slices.Clone(c.Text(0)[m.ivSize:])
	switch {
	case m.gcm != nil:
		data, err = m.gcm.Open(data[:0], iv, data, c.Text(4))
		if err != nil {
			return errDecryption
		}
		return c.SetText(data)
	case len(data) == 0:
		return c.SetText(nil)
	case len(data)%aes.BlockSize != 0:
		return errDecryption
	case m.ivSize > 0:
		cipher.NewCBCDecrypter(m.block, iv).CryptBlocks(data, data)
	default:
		for block := range slices.Chunk(data, aes.BlockSize) {
			m.block.Decrypt(block, block)
		}
	}
	padding := data[len(data)-1]
	plain, ok := bytes.CutSuffix(data, bytes.Repeat([]byte{padding}, int(padding)))
	if !ok || padding == 0 || padding > aes.BlockSize {
		return errDecryption
	}
	return c.SetText(plain)
}
