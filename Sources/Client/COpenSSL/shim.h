// OpenSSL 3 of the distribution, and functions for those of its macros that Swift cannot import.
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <string.h>

static inline EVP_PKEY *copenssl_new_p256_key(void) { return EVP_EC_gen("P-256"); }

static inline EVP_PKEY *copenssl_new_rsa_key(size_t bits) { return EVP_RSA_gen(bits); }

// Encrypts or decrypts with RSAES-OAEP and SHA-256 (RFC 8017). Returns 1 on success.
static inline int copenssl_oaep(EVP_PKEY *key, int encrypts, const void *label, size_t label_bytes,
    const unsigned char *in, size_t bytes, unsigned char *out, size_t *out_bytes) {
    OSSL_PARAM settings[] = {OSSL_PARAM_utf8_string("pad-mode", "oaep", 4),
        OSSL_PARAM_utf8_string("digest", "SHA256", 6),
        OSSL_PARAM_utf8_string("mgf1-digest", "SHA256", 6),
        OSSL_PARAM_octet_string("oaep-label", (void *)label, label_bytes), OSSL_PARAM_END};
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
    int result = context
        && (encrypts ? EVP_PKEY_encrypt_init_ex : EVP_PKEY_decrypt_init_ex)(context, settings) > 0
        && (encrypts ? EVP_PKEY_encrypt : EVP_PKEY_decrypt)(context, out, out_bytes, in, bytes) > 0;
    EVP_PKEY_CTX_free(context);
    return result;
}

static inline int copenssl_begin_hmac(EVP_MAC_CTX *context, const unsigned char *key, size_t bytes) {
    OSSL_PARAM settings[] = {OSSL_PARAM_utf8_string("digest", "SHA256", 6), OSSL_PARAM_END};
    return EVP_MAC_init(context, key, bytes, settings);
}

// Derives a key with HKDF (RFC 5869). Returns 1 on success.
static inline int copenssl_hkdf(const char *digest, const void *key, size_t key_bytes,
    const void *salt, size_t salt_bytes, const char *info, unsigned char *out, size_t out_bytes) {
    OSSL_PARAM settings[] = {
        OSSL_PARAM_utf8_string("digest", (char *)digest, strlen(digest)),
        OSSL_PARAM_octet_string("key", (void *)key, key_bytes),
        OSSL_PARAM_octet_string("salt", (void *)salt, salt_bytes),
        OSSL_PARAM_octet_string("info", (void *)info, strlen(info)), OSSL_PARAM_END};
    EVP_KDF *algorithm = EVP_KDF_fetch(NULL, "HKDF", NULL);
    EVP_KDF_CTX *context = algorithm ? EVP_KDF_CTX_new(algorithm) : NULL;
    int result = context && EVP_KDF_derive(context, out, out_bytes, settings) > 0;
    EVP_KDF_CTX_free(context);
    EVP_KDF_free(algorithm);
    return result;
}

// Returns a context for `copenssl_gcm`, with an expanded key; NULL if OpenSSL fails.
static inline EVP_CIPHER_CTX *copenssl_new_gcm(
    const EVP_CIPHER *cipher, int encrypts, const unsigned char *key) {
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    if (context && EVP_CipherInit_ex2(context, cipher, key, NULL, encrypts, NULL) > 0) return context;
    EVP_CIPHER_CTX_free(context);
    return NULL;
}

// Encrypts or decrypts `bytes` bytes in GCM. A tag of 16 bytes follows the encrypted bytes. The
// initialization vector is the nonce in 12 bytes, little-endian.
// Returns 1 on success, 0 for a wrong tag, and -1 if OpenSSL fails.
static inline int copenssl_gcm(EVP_CIPHER_CTX *context, int encrypts,
    uint64_t nonce, const void *header, int header_bytes, const void *in, int bytes,
    unsigned char *out) {
    unsigned char vector[12] = {0}, rest[EVP_MAX_BLOCK_LENGTH];
    for (int place = 0; place < 8; place++) vector[place] = (unsigned char)(nonce >> 8 * place);
    int count = 0, result = -1;
    if (EVP_CipherInit_ex2(context, NULL, NULL, vector, encrypts, NULL) > 0
        && (header_bytes == 0 || EVP_CipherUpdate(context, NULL, &count, header, header_bytes) > 0)
        && (bytes == 0 || EVP_CipherUpdate(context, out, &count, in, bytes) > 0)) {
        if (encrypts) {
            if (EVP_CipherFinal_ex(context, rest, &count) > 0
                && EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, 16, out + bytes) > 0)
                result = 1;
        } else if (EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, 16, (char *)in + bytes) > 0) {
            result = EVP_CipherFinal_ex(context, rest, &count) > 0;
            if (result == 0) ERR_clear_error();
        }
    }
    return result;
}

// Allows only TLS 1.3 and full handshakes. Returns 1 on success.
static inline int copenssl_restrict(SSL_CTX *context) {
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    // An idle connection keeps no buffers, and the chain is sent as it stands in its file.
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    return SSL_CTX_set_num_tickets(context, 0)
        && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
}

static inline int copenssl_add_to_chain(SSL_CTX *context, X509 *certificate) {
    return (int)SSL_CTX_add1_chain_cert(context, certificate);
}

// The ALPN name of Tenon's protocol, after its length.
#define COPENSSL_PROTOCOL ((const unsigned char *)"\x07tenon/1")
#define COPENSSL_PROTOCOL_BYTES 8

// Makes a session serve HTTP/1.1, with an optional certificate of the client.
static inline int copenssl_serve_http(SSL *session) {
    SSL_set_verify(session, SSL_VERIFY_PEER, NULL);
    return SSL_set_app_data(session, (void *)"\x08http/1.1");
}

// Makes a session serve HTTP/2 or HTTP/1.1, with an optional certificate of the client.
static inline int copenssl_serve_grpc(SSL *session) {
    return copenssl_serve_http(session) && SSL_set_app_data(session, (void *)"\x02h2\x08http/1.1");
}

static inline int copenssl_select_protocol(
    SSL *session, const unsigned char **chosen, unsigned char *chosen_bytes,
    const unsigned char *offered, unsigned int offered_bytes, void *unused) {
    const unsigned char *own = SSL_get_app_data(session);
    if (own == NULL) own = COPENSSL_PROTOCOL;
    int result = SSL_select_next_proto((unsigned char **)chosen, chosen_bytes, offered,
        offered_bytes, own, (unsigned int)strlen((const char *)own));
    return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

// Offers Tenon's protocol as a client, and selects it as a server. Returns 1 on success.
static inline int copenssl_use_protocol(SSL_CTX *context) {
    SSL_CTX_set_alpn_select_cb(context, copenssl_select_protocol, NULL);
    return SSL_CTX_set_alpn_protos(context, COPENSSL_PROTOCOL, COPENSSL_PROTOCOL_BYTES) == 0;
}

// Whether both ends have agreed on Tenon's protocol. A client may offer no protocol at all.
static inline int copenssl_has_protocol(const SSL *session) {
    const unsigned char *name = NULL;
    unsigned int bytes = 0;
    SSL_get0_alpn_selected(session, &name, &bytes);
    return bytes == COPENSSL_PROTOCOL_BYTES - 1 && memcmp(name, COPENSSL_PROTOCOL + 1, bytes) == 0;
}

// Makes a context check web servers by the authorities in `file`, or by those of the system.
static inline int copenssl_trust_web(SSL_CTX *context, const char *file) {
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    return SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION)
        && (file[0] ? SSL_CTX_load_verify_file(context, file)
                    : SSL_CTX_set_default_verify_paths(context));
}

// Makes a session accept only a server with this name or IP address. Returns 1 on success.
static inline int copenssl_expect_host(SSL *session, const char *host) {
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host)) return 1;
    return SSL_set1_host(session, host) && SSL_set_tlsext_host_name(session, host);
}
