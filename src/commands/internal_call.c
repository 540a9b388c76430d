#include "commands/internal_call.h"

#include "base/limits.h"
#include "commands/large/uploads.h"

struct internal_call internal_call_read(struct reader *reader)
{
    struct internal_call arguments = {.request = reader_sized(reader)};
    arguments.has_caller = reader->left > 0;
    if (arguments.has_caller) {
        arguments.caller = reader_sized(reader);
    }
    arguments.is_extended = reader->left > 0;
    if (arguments.is_extended) {
        arguments.upload = reader_sized(reader);
    }
    return arguments;
}

bool internal_call_is_valid(const struct command *call)
{
    struct reader reader = reader_of(call->arguments);
    const struct internal_call arguments = internal_call_read(&reader);
    const bool refers_to_upload = arguments.upload.size == UPLOAD_REFERENCE_SIZE &&
                                  arguments.request.size == 0 && call->operation == OPERATION_CALL;
    return reader.left == 0 && arguments.request.size <= ETCD_REQUEST_SIZE_MAX &&
           (arguments.upload.size == 0 || refers_to_upload);
}

struct internal_call internal_call_of(const struct command *call)
{
    struct reader reader = reader_of(call->arguments);
    return internal_call_read(&reader);
}
