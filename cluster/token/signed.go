package token

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
)

// This file signs and verifies the credentials that are not stored: browser sessions and the tokens of DAG tasks.
//
//	base64url(JSON) "." base64url(HMAC-SHA256(cluster secret, PURPOSE "\n" JSON))
//
// The content is authenticated, but not encrypted. The purpose is part of the signature, so one kind of credential
// cannot pass for another. The first cluster secret signs, and all accepted ones verify, so credentials stay valid
// during a rotation until the old secret is dropped.

// sign encodes a JSON text and appends its signature.
func (k *Keeper) sign(purpose string, text []byte) string {
	return base64.RawURLEncoding.EncodeToString(text) + "." + computeMAC(k.secrets()[0], purpose, text)
}

// verify reports whether a result of sign has a valid signature for the purpose. Only then does it decode the JSON into
// v.
func (k *Keeper) verify(purpose, signed string, v any) bool {
	body, mac, _ := strings.Cut(signed, ".")
	text, err := base64.RawURLEncoding.DecodeString(body)
	authentic := slices.ContainsFunc(k.secrets(), func(secret string) bool {
		return hmac.Equal([]byte(mac), []byte(computeMAC(secret, purpose, text)))
	})
	return err == nil && authentic && json.Unmarshal(text, v) == nil
}

func computeMAC(secret, purpose string, text []byte) string {
	h := hmac.New(sha256.New, []byte(secret))
	h.Write([]byte(purpose + "\n"))
	h.Write(text)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}
