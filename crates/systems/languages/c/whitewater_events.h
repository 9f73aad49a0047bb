/* The parser and other internals of the client. Include whitewater.h instead of this file. */
#ifndef WHITEWATER_EVENTS_H
#define WHITEWATER_EVENTS_H

/* ---- Buffers ---- */

static inline void ww_fail(const char *why, const char *where)
{
    fprintf(stderr, "whitewater.h: %s: %.60s\n", why, where);
    exit(2);
}

/* Reserves `size` more bytes plus a NUL terminator, and returns a pointer to them. */
static inline char *ww_room(struct ww_text *text, size_t size)
{
    if (text->room - text->size <= size) {
        text->room = 2 * text->room + size + 64;
        text->text = (char *)realloc(text->text, text->room);
        if (text->text == NULL) ww_fail("out of memory", "");
    }
    return text->text + text->size;
}

static inline void ww_print(struct ww_text *text, const char *format, ...)
{
    va_list values, again;
    int size;
    va_start(values, format);
    va_copy(again, values);
    size = vsnprintf(ww_room(text, 120), 120, format, values);
    if (size >= 120) vsnprintf(ww_room(text, (size_t)size), (size_t)size + 1, format, again);
    va_end(again);
    va_end(values);
    text->size += (size_t)size;
}

/* ---- Reading ---- */

static inline void ww_expect(struct ww *ww, char wanted)
{
    if (*ww->at != wanted) ww_fail("unexpected input", ww->at);
    ww->at++;
}

/* Returns 1 before each item of a list or an object, and 0 after its end. */
static inline int ww_more(struct ww *ww, char end)
{
    if (*ww->at == ',') ww->at++;
    if (*ww->at != end) return 1;
    ww->at++;
    return 0;
}

static inline uint64_t ww_number(struct ww *ww)
{
    char *end;
    uint64_t number = strtoull(ww->at, &end, 10);
    if (end == ww->at) ww_fail("expected a number", ww->at);
    ww->at = end;
    return number;
}

/* Reads a string. Escapes are not needed: every string is a name or was written by this client. */
static inline char *ww_string(struct ww *ww)
{
    char *text = ww->at + 1, *end;
    ww_expect(ww, '"');
    end = strchr(text, '"');
    if (end == NULL) ww_fail("expected a string", text);
    *end = 0;
    ww->at = end + 1;
    return text;
}

static inline char *ww_name(struct ww *ww)
{
    char *name = ww_string(ww);
    ww_expect(ww, ':');
    return name;
}

static inline uint64_t ww_read_command(struct ww *ww)
{
    char *rest, *text = ww_string(ww);
    uint64_t client = strtoull(text + 1, &rest, 10);
    if (*text != 'c' || *rest != '#') ww_fail("expected a command", text);
    return client << 40 | strtoull(rest + 1, NULL, 10);
}

static inline size_t ww_read_bytes(struct ww *ww, struct ww_text *bytes)
{
    const char *from = ww_string(ww);
    size_t size = strlen(from) / 2;
    bytes->size = 0;
    char *to = ww_room(bytes, size);
    for (size_t i = 0; i < 2 * size; i += 2) {
        int high = from[i] <= '9' ? from[i] - '0' : from[i] - 'a' + 10;
        int low = from[i + 1] <= '9' ? from[i + 1] - '0' : from[i + 1] - 'a' + 10;
        *to++ = (char)(high << 4 | low);
    }
    return size;
}

static inline uint64_t ww_read_set(struct ww *ww)
{
    uint64_t set = 0;
    ww_expect(ww, '[');
    while (ww_more(ww, ']')) set |= (uint64_t)1 << ww_number(ww);
    return set;
}

static inline struct ww_members ww_read_members(struct ww *ww)
{
    struct ww_members members = {0, 0, 0};
    ww_expect(ww, '{');
    while (ww_more(ww, '}')) {
        const char *name = ww_name(ww);
        uint64_t set = ww_read_set(ww);
        if (strcmp(name, "voters") == 0) members.voters = set;
        if (strcmp(name, "outgoing") == 0) members.outgoing = set;
        if (strcmp(name, "learners") == 0) members.learners = set;
    }
    return members;
}

static inline struct ww_snapshot ww_read_snapshot(struct ww *ww)
{
    struct ww_snapshot snapshot = {0, 0, 0};
    ww_expect(ww, '{');
    while (ww_more(ww, '}')) {
        const char *name = ww_name(ww);
        if (strcmp(name, "state") == 0) {
            snapshot.state = strtoull(ww_string(ww), NULL, 10);
        } else if (strcmp(name, "last_index") == 0) {
            snapshot.last_index = ww_number(ww);
        } else {
            snapshot.last_term = ww_number(ww);
        }
    }
    return snapshot;
}

static inline struct ww_entry ww_read_entry(struct ww *ww)
{
    struct ww_entry entry = {0, 0, {0, 0, 0}};
    ww_expect(ww, '{');
    while (ww_more(ww, '}')) {
        const char *name = ww_name(ww);
        if (strcmp(name, "term") == 0) {
            entry.term = ww_number(ww);
        } else if (strcmp(name, "command") == 0) {
            entry.command = ww_read_command(ww);
        } else {
            entry.members = ww_read_members(ww);
        }
    }
    return entry;
}

static inline void ww_read_log(struct ww *ww)
{
    ww->log.size = 0;
    ww_expect(ww, '[');
    while (ww_more(ww, ']')) {
        struct ww_entry entry = ww_read_entry(ww);
        memcpy(ww_room(&ww->log, sizeof entry), &entry, sizeof entry);
        ww->log.size += sizeof entry;
    }
}

static inline void ww_read_options(struct ww *ww)
{
    ww->option_values.size = 0;
    ww_expect(ww, '{');
    while (ww_more(ww, '}')) {
        struct ww_option option;
        option.name = ww_name(ww);
        option.value = ww_number(ww);
        memcpy(ww_room(&ww->option_values, sizeof option), &option, sizeof option);
        ww->option_values.size += sizeof option;
    }
}

/* ---- Named values and retained entries ---- */

static inline void ww_set_value(struct ww *ww, const char *name, const void *bytes, size_t size)
{
    for (const char *at = name; *at != '\0'; at++) {
        if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\') {
            ww_fail("a value's name must be printable ASCII without quotes or backslashes", name);
        }
    }
    ww_begin(ww, "{\"set_value\":");
    ww_print(&ww->effects, "[\"%s\",%s", name, bytes == NULL ? "null]}" : "\"");
    if (bytes == NULL) return;
    ww_print_bytes(&ww->effects, bytes, size);
    ww_print(&ww->effects, "\"]}");
}

static inline void ww_retain(struct ww *ww, const struct ww_retained *entries, size_t n)
{
    ww_begin(ww, "{\"retain\":[");
    for (size_t i = 0; i < n; i++) {
        ww_print(&ww->effects, "%s[%" PRIu64, i > 0 ? "," : "", entries[i].index);
        ww_print_entry(&ww->effects, ",", entries[i].entry);
        ww_print(&ww->effects, "]");
    }
    ww_print(&ww->effects, "]}");
}

static inline void ww_read_values(struct ww *ww, struct ww_start *start)
{
    ww->values.size = 0;
    for (ww_expect(ww, '{'); ww_more(ww, '}'); start->n_values++) {
        struct ww_value value;
        value.name = ww_name(ww);
        /* The decoded bytes are shorter than their text, so they replace it in the line. */
        char *place = ww->at;
        value.size = ww_read_bytes(ww, &ww->message);
        value.bytes = memcpy(place, ww->message.text, value.size);
        memcpy(ww_room(&ww->values, sizeof value), &value, sizeof value);
        ww->values.size += sizeof value;
    }
    start->values = (const struct ww_value *)(const void *)ww->values.text;
}

static inline void ww_read_retained(struct ww *ww, struct ww_start *start)
{
    ww->retained.size = 0;
    for (ww_expect(ww, '['); ww_more(ww, ']'); start->n_retained++) {
        struct ww_retained retained;
        ww_expect(ww, '[');
        retained.index = ww_number(ww);
        ww_expect(ww, ',');
        retained.entry = ww_read_entry(ww);
        ww_expect(ww, ']');
        memcpy(ww_room(&ww->retained, sizeof retained), &retained, sizeof retained);
        ww->retained.size += sizeof retained;
    }
    start->retained = (const struct ww_retained *)(const void *)ww->retained.text;
}

/* ---- Event fields ---- */

/* Returns 0 if `name` is not a field of the `start` event. */
static inline int ww_read_start(struct ww *ww, struct ww_start *start, const char *name)
{
    if (strcmp(name, "voters") == 0) {
        start->voters = (int)ww_number(ww);
    } else if (strcmp(name, "heartbeat") == 0) {
        start->heartbeat = ww_number(ww);
    } else if (strcmp(name, "election_timeout") == 0) {
        ww_expect(ww, '[');
        start->election_timeout[0] = ww_number(ww);
        ww_expect(ww, ',');
        start->election_timeout[1] = ww_number(ww);
        ww_expect(ww, ']');
    } else if (strcmp(name, "luck") == 0) {
        start->luck = ww_number(ww);
    } else if (strcmp(name, "options") == 0) {
        ww_read_options(ww);
    } else if (strcmp(name, "term") == 0) {
        start->term = ww_number(ww);
    } else if (strcmp(name, "vote") == 0) {
        start->vote = (int)ww_number(ww);
    } else if (strcmp(name, "snapshot") == 0) {
        start->snapshot = ww_read_snapshot(ww);
    } else if (strcmp(name, "log") == 0) {
        ww_read_log(ww);
    } else if (strcmp(name, "kept") == 0) {
        start->kept_size = ww_read_bytes(ww, &ww->kept);
    } else if (strcmp(name, "values") == 0) {
        ww_read_values(ww, start);
    } else if (strcmp(name, "retained") == 0) {
        ww_read_retained(ww, start);
    } else if (strcmp(name, "index_offset") == 0) {
        ww_number(ww);
    } else {
        return 0;
    }
    return 1;
}

static inline void ww_read_timer(struct ww *ww, struct ww_event *event)
{
    if (*ww->at == '"') {
        event->kind = strcmp(ww_string(ww), "election") == 0 ? WW_ELECTION_TIMER : WW_INTERVAL_TIMER;
    } else {
        event->number = ww_number(ww);
    }
}

static inline void ww_read_field(struct ww *ww, struct ww_event *event, const char *name)
{
    if (strcmp(name, "node") == 0) {
        event->node = (int)ww_number(ww);
    } else if (strcmp(name, "slot") == 0) {
        event->slot = (int)ww_number(ww);
    } else if (strcmp(name, "more") == 0) {
        ww->has_more = *ww->at == 't';
        ww->at += strcspn(ww->at, ",}");
    } else if (strcmp(name, "now") == 0) {
        event->now = ww_number(ww);
    } else if (strcmp(name, "from") == 0 || strcmp(name, "peer") == 0 || strcmp(name, "to") == 0) {
        event->peer = (int)ww_number(ww);
    } else if (strcmp(name, "token") == 0) {
        event->number = ww_number(ww);
    } else if (strcmp(name, "timer") == 0) {
        ww_read_timer(ww, event);
    } else if (strcmp(name, "message") == 0) {
        event->message_size = ww_read_bytes(ww, &ww->message);
    } else if (strcmp(name, "command") == 0) {
        event->command = ww_read_command(ww);
    } else if (strcmp(name, "read_only") == 0) {
        event->read_only = *ww->at == 't';
        ww->at += event->read_only ? strlen("true") : strlen("false");
    } else if (strcmp(name, "members") == 0) {
        event->members = ww_read_members(ww);
    } else if (event->kind != WW_START || !ww_read_start(ww, &event->start, name)) {
        ww_fail("unknown field; check that this header matches your Whitewater version", name);
    }
}

/* ---- Lines ---- */

/* Returns 0 at the end of the input. */
static inline int ww_read_line(struct ww *ww)
{
    struct ww_text *line = &ww->line;
    line->size = 0;
    do {
        char *rest = ww_room(line, 4096);
        if (fgets(rest, (int)(line->room - line->size), stdin) == NULL) return 0;
        line->size += strlen(rest);
    } while (line->text[line->size - 1] != '\n');
    ww->at = line->text;
    return 1;
}

static inline void ww_write_waivers(const struct ww_waiver *waives)
{
    printf(",\"waives\":{");
    for (size_t i = 0; waives[i].property != NULL; i++) {
        printf("%s\"%s\":\"", i > 0 ? "," : "", waives[i].property);
        for (const char *at = waives[i].reason; at != NULL && *at != '\0'; at++) {
            unsigned char byte = (unsigned char)*at;
            printf(byte < ' ' || byte == '"' || byte == '\\' ? "\\u%04x" : "%c", byte);
        }
        printf("\"");
    }
    printf("}");
}

static inline void ww_write_hello(struct ww *ww)
{
    printf("{\"name\":\"%s\",\"version\":\"%s\"", ww->name, ww->version != NULL ? ww->version : "");
    for (size_t i = 0; ww->options != NULL && ww->options[i] != NULL; i++) {
        printf("%s\"%s\"", i > 0 ? "," : ",\"options\":[", ww->options[i]);
    }
    printf("%s", ww->options != NULL && ww->options[0] != NULL ? "]" : "");
    if (ww->waives != NULL) {
        ww_write_waivers(ww->waives);
    }
    if (ww->election_timer != NULL) printf(",\"election_timer\":\"%s\"", ww->election_timer);
    if (ww->index_offset != 0) printf(",\"index_offset\":%" PRIu32, ww->index_offset);
    if (ww->skips_no_ops) printf(",\"skips_no_ops\":true");
    if (ww->slots > 1) printf(",\"slots\":%d", ww->slots);
    printf("%s%s}\n", ww->transfer ? ",\"transfer\":true" : "", ww->leases ? ",\"leases\":true" : "");
}

static inline void ww_write_answer(struct ww *ww)
{
    printf("{\"effects\":[%s]%s%s%s}\n", ww->effects.size > 0 ? ww->effects.text : "",
           ww->state.size > 0 ? ww->state.text : "", ww->progress.size > 0 ? ww->progress.text : "",
           ww->progress.size > 0 ? "]" : "");
    ww->effects.size = ww->state.size = ww->progress.size = 0;
}

static inline enum ww_event_kind ww_kind(const char *name)
{
    static const struct {
        const char *name;
        enum ww_event_kind kind;
    } kinds[] = {
        {"run", WW_RUN}, {"start", WW_START}, {"timer", WW_NUMBERED_TIMER}, {"message", WW_MESSAGE},
        {"request", WW_REQUEST}, {"durable", WW_DURABLE}, {"disk_failed", WW_DISK_FAILED},
        {"reconnected", WW_RECONNECTED}, {"transfer", WW_TRANSFER}, {"change_members", WW_CHANGE_MEMBERS},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (strcmp(name, kinds[i].name) == 0) return kinds[i].kind;
    }
    ww_fail("unknown event; check that this header matches your Whitewater version", name);
    return WW_RUN;
}

static inline const struct ww_event *ww_next(struct ww *ww)
{
    struct ww_event *event = &ww->event;
    const char *name;

    if (event->kind != 0) ww_write_answer(ww);
    if (!ww->has_more) fflush(stdout);
    ww->has_more = 0;
    if (!ww_read_line(ww)) return NULL;
    ww_expect(ww, '{');
    name = ww_name(ww);
    if (strcmp(name, "hello") == 0) {
        ww_write_hello(ww);
        memset(event, 0, sizeof *event);
        return ww_next(ww);
    }

    memset(event, 0, sizeof *event);
    event->kind = ww_kind(name);
    ww_expect(ww, '{');
    while (ww_more(ww, '}')) ww_read_field(ww, event, ww_name(ww));
    event->message = ww->message.text;
    event->start.kept = ww->kept.text;
    event->start.log = (const struct ww_entry *)(const void *)ww->log.text;
    event->start.n_log = ww->log.size / sizeof *event->start.log;
    event->start.options = (const struct ww_option *)(const void *)ww->option_values.text;
    event->start.n_options = ww->option_values.size / sizeof *event->start.options;
    return event;
}

static inline uint64_t ww_option(const struct ww_event *event, const char *name, uint64_t otherwise)
{
    for (size_t i = 0; i < event->start.n_options; i++) {
        if (strcmp(event->start.options[i].name, name) == 0) return event->start.options[i].value;
    }
    return otherwise;
}

#endif
