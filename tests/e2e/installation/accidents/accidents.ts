/** The accidents and the chores that real programs inflict on a folder. */

import { PLACES } from "./home.ts";

export interface Accident {
  /**
   * The owner's commands. `$SLOWLY` precedes the program that may take its time. `$WORK/stash` has
   * all photos, and `$WORK/wrong` has unrelated files.
   */
  readonly script?: string;
  /** The disk that takes the place of the folder's. */
  readonly disk?: "none" | "blank";
  /** Whether the mount point hides the files that the folder had before it got its disk. */
  readonly hidesOlderFiles?: boolean;
  /** The commands that the owner runs after a request has met the loss. */
  readonly reaction?: string;
  /** Whether zs3 cannot tell the accident from a deliberate removal of some files. */
  readonly isPartial?: boolean;
  readonly isEnglish?: boolean;
  readonly places?: readonly string[];
}

/** In the data directory, a bucket has no files of zs3, so an emptied one looks deliberate. */
const OWN_DISKS = PLACES.filter((place) => place !== "the data directory");
const GIT = 'export GIT_DIR=$WORK/git GIT_WORK_TREE="$PHOTOS"; cd "$PHOTOS"; git init -q';
const TIDY = 'find "$PHOTOS" -mindepth 1 -type d -empty -delete';

export const ACCIDENTS: Readonly<Record<string, Accident>> = {
  "rm -rf *": { script: '$SLOWLY rm -rf "$PHOTOS"/*', places: OWN_DISKS },
  "rm -rf * in English": {
    script: '$SLOWLY rm -rf "$PHOTOS"/*',
    isEnglish: true,
    places: OWN_DISKS,
  },
  "rm -rf of the largest subfolder": { script: '$SLOWLY rm -rf "$PHOTOS"/album', isPartial: true },
  "rm -rf of the directory": { script: 'rm -rf "$PHOTOS"', places: ["the data directory"] },
  "mv *": { script: 'mkdir moved; $SLOWLY mv "$PHOTOS"/* moved', places: OWN_DISKS },
  "mv of the directory": {
    script: 'mv "$PHOTOS" "$PHOTOS/../.moved"',
    places: ["a served folder", "the data directory"],
  },
  "rsync --delete from the wrong source": {
    script: '$SLOWLY rsync -a --delete wrong/ "$PHOTOS"',
    places: OWN_DISKS,
  },
  "git clean": { script: `${GIT}; $SLOWLY git clean -qfdx`, places: OWN_DISKS },
  "a missing disk": { disk: "none", places: OWN_DISKS },
  "a missing disk over older files": { disk: "none", hidesOlderFiles: true, places: OWN_DISKS },
  "a swapped disk": { disk: "blank", places: OWN_DISKS },
  "an interrupted copy back": {
    script: 'rm -rf "$PHOTOS"/*',
    reaction: `cp -a stash/album "$PHOTOS"; truncate -s 10 "$PHOTOS"/album/9.jpg`,
    places: ["a served folder"],
  },
};

/** These must fail no request and raise no alarm. */
export const CHORES: Readonly<Record<string, string>> = {
  "rsync --delete": `rm stash/album/1.jpg; echo new >stash/new.jpg
    $SLOWLY rsync -a --delete --exclude=%~versions stash/ "$PHOTOS"`,
  "git clean": `${GIT}; git add album misc; echo junk >junk; $SLOWLY git clean -qfd -e %~versions`,
  "find -empty -delete": `mkdir -p "$PHOTOS"/empty/too; $SLOWLY ${TIDY}`,
};
