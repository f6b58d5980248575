#include "proto/base/text_file.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <system_error>
#include <utility>

#include <iconv.h>
#include <sys/stat.h>

#include <fmt/format.h>

#include "proto/base/text.h"

namespace quorate {
namespace {

constexpr std::string_view kBlanks = " \t";
constexpr std::string_view kUtf8Mark = "\xEF\xBB\xBF";

struct FileCloser {
    void operator()(std::FILE* file) const { (void)std::fclose(file); }
};

std::string limit_text(std::size_t bytes) {
    if (bytes != 0 && bytes % (1U << 20U) == 0) return fmt::format("{} MiB", bytes >> 20U);
    if (bytes != 0 && bytes % (1U << 10U) == 0) return fmt::format("{} KiB", bytes >> 10U);
    return fmt::format("{} bytes", bytes);
}

Error error_after(std::string_view before, std::string_view file, std::string_view cause) {
    const auto line = static_cast<std::size_t>(std::ranges::count(before, '\n')) + 1;
    return TextLine{file, line, {}}.error(cause);
}

// Null: UTF-8. Without a byte order mark, the NUL halves of the first two characters tell.
const char* wide_encoding(std::string_view bytes) {
    if (bytes.starts_with("\xFF\xFE")) return "UTF-16LE";
    if (bytes.starts_with("\xFE\xFF")) return "UTF-16BE";
    if (bytes.size() < 4) return nullptr;
    if (bytes[0] != 0 && bytes[1] == 0 && bytes[2] != 0 && bytes[3] == 0) return "UTF-16LE";
    if (bytes[0] == 0 && bytes[1] != 0 && bytes[2] == 0 && bytes[3] != 0) return "UTF-16BE";
    return nullptr;
}

Result<std::string> to_utf8(std::string_view bytes, const char* encoding, std::string_view file) {
    iconv_t converter = ::iconv_open("UTF-8", encoding);
    if (reinterpret_cast<intptr_t>(converter) == -1)
        return error_after({}, file, "this system cannot convert UTF-16; save the file as UTF-8");
    std::string out(bytes.size() * 2, '\0');
    char* from = const_cast<char*>(bytes.data());  // iconv only reads it
    char* to = out.data();
    std::size_t from_left = bytes.size();
    std::size_t to_left = out.size();
    ::iconv(converter, &from, &from_left, &to, &to_left);
    ::iconv_close(converter);
    out.resize(out.size() - to_left);
    if (from_left != 0) return error_after(out, file, "invalid UTF-16; save the file as UTF-8");
    return out;
}

// In place, so that no further copy of a secret is left behind. Files that were joined have a byte
// order mark at the start of a later line.
void normalize_lines(std::string& text) {
    std::size_t size = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if ((size == 0 || text[size - 1] == '\n') && text.compare(at, 3, kUtf8Mark) == 0) {
            at += kUtf8Mark.size() - 1;
        } else if (text[at] != '\r') {
            text[size++] = text[at];
        } else if (text[at + 1] != '\n' && text.compare(at + 1, 2, "\r\n") != 0) {
            text[size++] = '\n';
        }
    }
    std::fill(text.begin() + static_cast<std::ptrdiff_t>(size), text.end(), '\0');
    text.resize(size);
}

// Removes the quoted word at the start of `rest`.
Result<Word> take_quoted(std::string_view& rest, const TextLine& line) {
    const char quote = rest.front();
    Word word{{}, true};
    while (rest.starts_with(quote)) {
        const std::size_t end = rest.find(quote, 1);
        if (end == std::string_view::npos)
            return line.error(fmt::format("the closing quote ({}) is missing", quote));
        word.text += rest.substr(1, end - 1);
        rest.remove_prefix(end + 1);
        if (rest.starts_with(quote)) word.text += quote;
    }
    if (!rest.empty() && kBlanks.find(rest.front()) == std::string_view::npos)
        return line.error("expected a space after the closing quote");
    return word;
}

// With the text of errno.
Error read_error(std::string_view file) {
    const std::string cause = std::generic_category().message(errno);
    return {ErrorCode::Io, fmt::format("cannot read \"{}\": {}", file, cause)};
}

// In UTF-16 the byte of LF is also half of other characters.
bool ends_with_line_feed(std::string_view bytes) {
    using namespace std::string_view_literals;
    const char* encoding = wide_encoding(bytes);
    if (encoding == nullptr) return bytes.ends_with('\n');
    return bytes.size() % 2 == 0 && bytes.ends_with(encoding == "UTF-16LE"sv ? "\n\0"sv : "\0\n"sv);
}

// A CR inside the line stays, unless CR is the line end of the file.
std::string_view secret_of(std::string_view text) {
    while (text.starts_with(kUtf8Mark))
        text.remove_prefix(kUtf8Mark.size());
    if (text.ends_with('\r')) return text.substr(0, text.find('\r'));
    return text.substr(0, text.find_last_not_of("\r\n") + 1);
}

}  // namespace

Result<std::string> read_file_bytes(const std::string& file, std::size_t bytes_max) {
    const std::unique_ptr<std::FILE, FileCloser> in(std::fopen(file.c_str(), "re"));
    if (!in) return read_error(file);
    struct stat about {};
    const bool may_fit = ::fstat(::fileno(in.get()), &about) != 0 || !S_ISREG(about.st_mode) ||
                         std::cmp_less_equal(about.st_size, bytes_max);
    std::string bytes;
    std::array<char, 65'536> piece{};
    while (may_fit && bytes.size() <= bytes_max) {
        const std::size_t size = std::fread(piece.data(), 1, piece.size(), in.get());
        if (std::ferror(in.get()) != 0) return read_error(file);
        if (size == 0) return bytes;
        bytes.append(piece.data(), size);
    }
    return Error{ErrorCode::InvalidArgument,
                 fmt::format("\"{}\" is larger than the limit of {}", file, limit_text(bytes_max))};
}

Result<std::string> decode_text(std::string_view bytes, std::string_view file) {
    const char* encoding = wide_encoding(bytes);
    Result<std::string> text =
        encoding != nullptr ? to_utf8(bytes, encoding, file) : Result(std::string(bytes));
    if (!text) return text;
    normalize_lines(*text);
    const std::size_t nul = text->find('\0');
    if (nul == std::string::npos) return text;
    return error_after(std::string_view(*text).substr(0, nul), file,
                       "the line contains a NUL byte; save the file as UTF-8 text");
}

Result<std::string> read_text_file(const std::string& file, std::size_t bytes_max) {
    const Result<std::string> bytes = read_file_bytes(file, bytes_max);
    if (!bytes) return bytes.error();
    return decode_text(*bytes, file);
}

Result<std::string> read_secret_line(std::FILE& in, std::string_view file, std::size_t bytes_max) {
    const std::size_t encoded_max = 2 * bytes_max + 16;  // as UTF-16, with mark and line end
    std::string bytes;
    bytes.reserve(encoded_max + 1);  // growing would leave copies behind
    while (bytes.size() <= encoded_max && !ends_with_line_feed(bytes)) {
        const int byte = std::getc(&in);
        if (byte == EOF) break;
        bytes.push_back(static_cast<char>(byte));
    }
    const auto too_long = [&] {
        return error_after({}, file,
                           "the line is longer than the limit of " + limit_text(bytes_max));
    };
    const auto decode = [&]() -> Result<std::string> {
        if (std::ferror(&in) != 0) return read_error(file);
        if (bytes.size() > encoded_max) return too_long();
        if (wide_encoding(bytes) == nullptr) return std::string(secret_of(bytes));
        Result<std::string> text = decode_text(bytes, file);
        if (text) text->resize(std::min(text->size(), text->find('\n')));
        return text;
    };
    Result<std::string> secret = decode();
    ::explicit_bzero(bytes.data(), bytes.size());
    if (secret && secret->size() > bytes_max) return too_long();
    return secret;
}

Result<std::string> read_secret_line(const std::string& file, std::size_t bytes_max) {
    const std::unique_ptr<std::FILE, FileCloser> in(std::fopen(file.c_str(), "re"));
    if (!in) return read_error(file);
    return read_secret_line(*in, file, bytes_max);
}

std::vector<std::string_view> split_fields(std::string_view text, char separator) {
    std::vector<std::string_view> fields;
    for (std::size_t at = 0; at <= text.size(); at += fields.back().size() + 1)
        fields.push_back(text.substr(at, text.find(separator, at) - at));
    return fields;
}

std::string_view trim_blanks(std::string_view text) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kBlanks)));
    return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

Error TextLine::error(std::string_view cause) const {
    return {ErrorCode::InvalidArgument, fmt::format("{}:{}: {}", file, number, cause)};
}

Status for_each_line(std::string_view bytes, std::string_view file,
                     const std::function<Status(const TextLine&)>& take) {
    Result<std::string> text = decode_text(bytes, file);
    if (!text) return text.error();
    Status status;
    std::string_view rest = *text;
    for (std::size_t number = 1; status.ok() && !rest.empty(); ++number) {
        const std::string_view whole = take_line(rest);
        const TextLine line{file, number, trim_blanks(whole),
                            whole.substr(0, whole.find_first_not_of(kBlanks))};
        if (line.text.empty() || line.text.starts_with('#')) continue;
        status =
            line.text.size() <= kLineBytesMax
                ? take(line)
                : line.error("the line is longer than the limit of " + limit_text(kLineBytesMax));
    }
    ::explicit_bzero(text->data(), text->size());
    return status;
}

Result<std::vector<Word>> split_words(const TextLine& line) {
    std::vector<Word> words;
    for (std::string_view rest = line.text; !rest.empty() && !rest.starts_with('#');
         rest = trim_blanks(rest)) {
        if (rest.starts_with('"') || rest.starts_with('\'')) {
            Result<Word> word = take_quoted(rest, line);
            if (!word) return word.error();
            words.push_back(std::move(*word));
        } else {
            words.push_back({std::string(rest.substr(0, rest.find_first_of(kBlanks)))});
            rest.remove_prefix(words.back().text.size());
        }
    }
    return words;
}

}  // namespace quorate
