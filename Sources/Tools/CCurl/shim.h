// libcurl, loaded at its first use. With the libraries that it needs, it would add several
// milliseconds to the start of every command.
#include <curl/curl.h>
#include <dlfcn.h>

// The functions of the loaded library.
typedef struct {
    __typeof__(curl_easy_init) *easy_init;
    __typeof__(curl_easy_perform) *easy_perform;
    __typeof__(curl_easy_reset) *easy_reset;
    __typeof__(curl_easy_cleanup) *easy_cleanup;
    __typeof__(curl_easy_strerror) *easy_strerror;
    __typeof__(curl_slist_append) *slist_append;
    __typeof__(curl_slist_free_all) *slist_free_all;
    // Swift cannot call variadic functions, so these two have the wrappers below.
    void *easy_setopt;
    void *easy_getinfo;
} ccurl_library;

// Loads and initializes the library. Returns NULL, or the reason of the failure.
static inline const char *ccurl_load(ccurl_library *curl) {
    void *file = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (!file) return dlerror();
    __typeof__(curl_global_init) *global_init = dlsym(file, "curl_global_init");
#define CCURL_FIND(name) (curl->name = dlsym(file, "curl_" #name))
    int is_complete = global_init && CCURL_FIND(easy_init) && CCURL_FIND(easy_perform)
        && CCURL_FIND(easy_reset) && CCURL_FIND(easy_cleanup) && CCURL_FIND(easy_strerror)
        && CCURL_FIND(slist_append) && CCURL_FIND(slist_free_all) && CCURL_FIND(easy_setopt)
        && CCURL_FIND(easy_getinfo);
#undef CCURL_FIND
    if (!is_complete) return "libcurl.so.4 lacks a function";
    CURLcode code = global_init(CURL_GLOBAL_DEFAULT);
    return code == CURLE_OK ? NULL : curl->easy_strerror(code);
}

#define CCURL_SETTER(name, type) \
    static inline CURLcode name(ccurl_library curl, CURL *handle, CURLoption option, type value) { \
        return ((__typeof__(curl_easy_setopt) *)curl.easy_setopt)(handle, option, value); \
    }
CCURL_SETTER(ccurl_set_number, long)
CCURL_SETTER(ccurl_set_text, const char *)
CCURL_SETTER(ccurl_set_pointer, const void *)
CCURL_SETTER(ccurl_set_receiver, curl_write_callback)
CCURL_SETTER(ccurl_set_observer, curl_xferinfo_callback)
#undef CCURL_SETTER

// Returns a number about the last transfer; 0 if the number is unknown.
static inline long ccurl_get_number(ccurl_library curl, CURL *handle, CURLINFO info) {
    long number = 0;
    ((__typeof__(curl_easy_getinfo) *)curl.easy_getinfo)(handle, info, &number);
    return number;
}
