/*
 * The encoding of a note:
 *
 *     place, sized │ chain │ every_ms │ position │ first_index │ first_ms │ last_index │ last_ms
 *     │ complete_ms
 */
#include "store/encoding/archive_note.h"

#include "base/codec.h"
#include "base/fixed_text.h"

void archive_note_fields(struct codec *codec, struct archive_note *note)
{
    struct slice place = slice_of_string(note->place);
    codec_sized(codec, &place);
    if (codec->out == NULL) {
        text_copy_printable(note->place, sizeof note->place, place);
        codec_require(codec, slice_equal_string(place, note->place));
    }
    codec_u64(codec, &note->chain);
    codec_u64(codec, &note->every_ms);
    codec_u64(codec, &note->position);
    codec_u64(codec, &note->first_index);
    codec_u64(codec, &note->first_ms);
    codec_u64(codec, &note->last_index);
    codec_u64(codec, &note->last_ms);
    codec_u64(codec, &note->complete_ms);
}
