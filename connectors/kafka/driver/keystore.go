package driver

import (
	"bytes"
	"crypto/sha1"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"software.sslmate.com/src/go-pkcs12"
)

// readAsPEM returns the content of a PEM, JKS or PKCS #12 file: the certificates that it trusts, or with a keyPassword
// its key and the chain of that. Like Java, it goes by the content, because keytool writes PKCS #12 into files named .jks.
func readAsPEM(file, password string, keyPassword *string) ([]byte, error) {
	content, err := os.ReadFile(file)
	switch {
	case err != nil || bytes.Contains(content, []byte("-----BEGIN ")):
		return content, err
	case bytes.HasPrefix(content, []byte{0xfe, 0xed, 0xfe, 0xed}):
		content, err = convertJKS(content, password, keyPassword)
	case bytes.HasPrefix(content, []byte{0x30}): // an ASN.1 sequence
		content, err = convertPKCS12(content, password, keyPassword != nil)
	default:
		return nil, fmt.Errorf("%s holds no PEM certificate, and is no JKS or PKCS #12 file", file)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: check its passwords, or convert it to PEM", file, err)
	}
	return content, nil
}

func appendPEM(all []byte, kind string, der []byte) []byte {
	return append(all, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
}

func convertJKS(content []byte, password string, keyPassword *string) (all []byte, _ error) {
	store := keystore.New(keystore.WithCaseExactAliases())
	// The password only verifies a checksum after the entries. Java skips that without one, and MSK's guide gives none.
	// The library always verifies it, so the file gets the checksum that the format defines for an empty password.
	if end := len(content) - sha1.Size; password == "" && end > 0 {
		sum := sha1.Sum(append([]byte("Mighty Aphrodite"), content[:end]...))
		copy(content[end:], sum[:])
	}
	if err := store.Load(bytes.NewReader(content), []byte(password)); err != nil {
		return nil, err
	}
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil && keyPassword == nil {
			all = appendPEM(all, "CERTIFICATE", entry.Certificate.Content)
		}
		if keyPassword == nil || !store.IsPrivateKeyEntry(alias) {
			continue
		}
		if all != nil {
			return nil, errors.New("it has several keys")
		}
		entry, err := store.GetPrivateKeyEntry(alias, []byte(*keyPassword))
		if err != nil {
			return nil, err
		}
		all = appendPEM(all, "PRIVATE KEY", entry.PrivateKey)
		for _, cert := range entry.CertificateChain {
			all = appendPEM(all, "CERTIFICATE", cert.Content)
		}
	}
	return all, nil
}

func convertPKCS12(content []byte, password string, withKey bool) (all []byte, _ error) {
	key, leaf, others, err := pkcs12.DecodeChain(content, password)
	if err != nil && !withKey {
		others, err = pkcs12.DecodeTrustStore(content, password)
	}
	if err != nil {
		return nil, err
	}
	if withKey {
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}
		all = appendPEM(appendPEM(all, "PRIVATE KEY", der), "CERTIFICATE", leaf.Raw)
	}
	for _, cert := range others {
		if withKey && (!bytes.Equal(cert.RawSubject, leaf.RawIssuer) || cert.Equal(leaf)) {
			continue // it is trusted, and no part of the chain
		}
		all, leaf = appendPEM(all, "CERTIFICATE", cert.Raw), cert
	}
	return all, nil
}
