package token

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
)

// sign returns a JSON text with its signature. The purpose keeps one kind of text from passing for another.
func (k *Keeper) sign(purpose string, text []byte) string {
	return base64.RawURLEncoding.EncodeToString(text) + "." + computeMAC(k.secrets()[0], purpose, text)
}

// verify decodes what sign returned into v, and reports whether a secret that is accepted now has signed it.
func (k *Keeper) verify(purpose, signed string, v any) bool {
	body, mac, _ := strings.Cut(signed, ".")
	text, err := base64.RawURLEncoding.DecodeString(body)
	authentic := slices.ContainsFunc(k.secrets(), func(secret string) bool { return hmac.Equal([]byte(mac), []byte(computeMAC(secret, purpose, text))) })
	return err == nil && authentic && json.Unmarshal(text, v) == nil
}

func computeMAC(secret, purpose string, text []byte) string {
	h := hmac.New(sha256.New, []byte(secret))
	h.Write([]byte(purpose + "\n"))
	h.Write(text)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}
