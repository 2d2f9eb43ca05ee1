#include "CTenonSite.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char console_html[] = {
#embed "files/console.html" suffix(, 0)
};
static const unsigned char console_css[] = {
#embed "files/console.css" suffix(, 0)
};
static const unsigned char console_js[] = {
#embed "files/console.js" suffix(, 0)
};
static const unsigned char screens_js[] = {
#embed "files/screens.js" suffix(, 0)
};
static const unsigned char load_js[] = {
#embed "files/load.js" suffix(, 0)
};
static const unsigned char drawing_js[] = {
#embed "files/drawing.js" suffix(, 0)
};
static const unsigned char icon_svg[] = {
#embed "files/icon.svg" suffix(, 0)
};
static const unsigned char runbooks_html[] = {
#embed "files/runbooks.html" suffix(, 0)
};
static const unsigned char runbooks_js[] = {
#embed "files/runbooks.js" suffix(, 0)
};
static const unsigned char runbooks_md[] = {
#embed "../../../Docs/Guides/Runbooks.md" suffix(, 0)
};
static const unsigned char openapi_json[] = {
#embed "files/openapi.json" suffix(, 0)
};

static const struct {
    const char *name;
    const unsigned char *text;
} files[] = {
    {"console.html", console_html},
    {"console.css", console_css},
    {"console.js", console_js},
    {"screens.js", screens_js},
    {"load.js", load_js},
    {"drawing.js", drawing_js},
    {"icon.svg", icon_svg},
    {"runbooks.html", runbooks_html},
    {"runbooks.js", runbooks_js},
    {"runbooks.md", runbooks_md},
    {"openapi.json", openapi_json},
};

const char *ctenon_site_file(const char *name) {
    for (size_t place = 0; place < sizeof files / sizeof *files; place++) {
        if (strcmp(name, files[place].name) == 0) return (const char *)files[place].text;
    }
    return NULL;
}
